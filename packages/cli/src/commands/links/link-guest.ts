/** `letterlock link open` and `link submit`: use a link from the command line instead of a browser. @module */
import { basename } from 'node:path';
import { connect } from '../../connection/connect.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { chooseDelivery, deliveryOptions, refuseContentInJson } from '../../files/content-destination.ts';
import { createOverError, explainOwnerRefusal, listReceiptRows } from '../../links/describe-link.ts';
import { isLinkId } from '../../links/link-options.ts';
import { openSubmission } from '../../links/open-submission.ts';
import { describeOwner, explainGuestRefusal, openVisit, receiveSecret, submitSecret } from '../../links/visit-link.ts';
import { defineCommand } from '../../program/command.ts';
import { readSecret, secretFileOption } from '../../secrets/secret-options.ts';

export const linkOpenCommand = defineCommand({
  description:
    'Given a link from "letterlock send", shows a code for you to send to the sender, waits for their confirmation, and ' +
    'decrypts the secret. You need no key or profile, and no script from the service runs. Given the id of a link ' +
    'from your own "letterlock request", waits for the submitted secret and decrypts it.\n\n' +
    'The service deletes the secret only when the content is safe: written to disk, accepted by the pipe, or confirmed ' +
    'with a key press at a terminal. If the command is interrupted, run it again.',
  arguments: { '<link>': 'a link that was sent to you, or the id of a link that you created to request a secret' },
  options: deliveryOptions,
  examples: {
    'letterlock link open https://secrets.example.com/#RUNJ5CLwUpcZHq0T4h09tSDlq-9SBV5JZLgvshP1k6E --out db.pem':
      'receive a secret without a browser',
    'letterlock link open iTM3E3-mXIFyJ2MKOjYShQ --out api.key': 'open the secret that you requested',
  },
  async run(context, { arguments: [input = ''], options }) {
    const visit = isLinkId(input) ? undefined : openVisit(context, input);
    refuseContentInJson(context, 'open', options.out);
    using delivery = chooseDelivery(context, { ...options, ack: 'always' });
    if (visit === undefined) {
      using connected = await connect(context);
      await openSubmission(context, connected, input, delivery).catch((error: unknown) => {
        throw explainOwnerRefusal(error);
      });
      return;
    }
    try {
      const view = await context.progress('Reading the link', visit.view());
      if (view.descriptor.kind !== 'send') {
        throw createUsageError(
          'Cannot open the link: it asks for a secret',
          `send one with "letterlock link submit LINK", or, if the link is yours, run "letterlock link open ${view.id}"`,
        );
      }
      await receiveSecret(context, visit, view, delivery);
    } catch (error) {
      throw explainGuestRefusal(error);
    }
  },
});

export const linkSubmitCommand = defineCommand({
  description:
    'Encrypts a secret to the key that a link from "letterlock request" pins, and submits it. You need no key or ' +
    'profile, and no script from the service runs. The secret comes from --file, standard input or a prompt.',
  arguments: { '<link>': 'the link that was sent to you' },
  options: secretFileOption,
  examples: {
    'letterlock link submit https://secrets.example.com/#RUNJ5CLwUpcZHq0T4h09tSDlq-9SBV5JZLgvshP1k6E --file api.key':
      'answer a request without a browser',
  },
  async run(context, { arguments: [input = ''], options: { file } }) {
    const visit = openVisit(context, input);
    try {
      const view = await context.progress('Reading the link', visit.view());
      if (view.descriptor.kind !== 'request')
        throw createUsageError(
          'Cannot submit a secret: the link sends one',
          'receive it with "letterlock link open LINK"',
        );
      if (view.state !== 'WAITING') throw createOverError('request', view, 'ask for a new link');
      context.output.noteRows([
        ['request', view.descriptor.label],
        ['from', describeOwner(context, view)],
      ]);
      using content = await readSecret(context, file);
      const name = file === undefined || file === '-' ? undefined : basename(file);
      const { id, state, at, ownerId, receipt } = await submitSecret(context, visit, view, {
        content: content.expose(),
        name,
      });
      context.output.result({ id, state, at, to: ownerId, receipt: receipt?.jws }, [
        ['state', 'submitted'],
        ...listReceiptRows({ receipt, acknowledgement: undefined }),
      ]);
    } catch (error) {
      throw explainGuestRefusal(error);
    }
  },
});
