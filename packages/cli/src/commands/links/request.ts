/** `letterlock request`: asks for a secret through a link, from a person who needs only a browser. @module */
import { connect } from '../../connection/connect.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { suggest } from '../../errors/suggested-commands.ts';
import { chooseDelivery, deliveryOptions, refuseContentInJson } from '../../files/content-destination.ts';
import {
  explainCreationRefusal,
  explainOwnerRefusal,
  printNewLink,
  unauthenticatedNote,
} from '../../links/describe-link.ts';
import { newLinkOptions, parseNewLink } from '../../links/link-options.ts';
import { openSubmission } from '../../links/open-submission.ts';
import { isWatched } from '../../links/wait-for-link.ts';
import { defineCommand } from '../../program/command.ts';

export const requestCommand = defineCommand({
  description:
    'Prints a link at which another person pastes text or chooses a file. Their browser encrypts the secret to your ' +
    'key, which the link pins. The link accepts one secret, and you open it once.\n\n' +
    `${unauthenticatedNote} You can press Ctrl-C, and open the secret later with "letterlock link open ID".`,
  arguments: { '[label]': 'what you are asking for; the label is not encrypted, and anyone who has the link sees it' },
  options: {
    ...deliveryOptions,
    ...newLinkOptions,
    '--no-wait': 'print the link and exit; this is the default without --out if standard output is not a terminal',
  },
  examples: {
    'letterlock request "API key for billing"': 'wait for the secret, and show it in the terminal',
    'letterlock request "TLS key" --out tls.key': 'wait for the secret, and write it to a file',
    'letterlock request "VPN password" --expires 7d --no-wait --quiet': 'print only the link',
  },
  async run(context, { arguments: [label], options: flags }) {
    const { page, ...settings } = parseNewLink(flags, label);
    if (!flags.wait && flags.out !== undefined)
      throw createUsageError('Cannot use --out with --no-wait', 'give --out to "letterlock link open ID" later');
    const isWaiting = flags.wait && (flags.out !== undefined || (isWatched() && context.terminal.isInteractive));
    if (isWaiting) refuseContentInJson(context, 'wait for the secret', flags.out);
    using delivery = isWaiting ? chooseDelivery(context, { ...flags, ack: 'always' }) : undefined;
    using connected = await connect(context);
    const creating = connected.client.createRequestLink({ ...settings, signal: context.signal });
    const link = await context.progress('Creating the link', creating).catch((error: unknown) => {
      throw explainCreationRefusal(error, settings.path);
    });
    printNewLink(context, link, page);
    if (delivery === undefined) {
      context.output.note([unauthenticatedNote, `Open the secret with: ${suggest(`link open ${link.id}`)}`]);
      return;
    }
    await openSubmission(context, connected, link.id, delivery).catch((error: unknown) => {
      throw explainOwnerRefusal(error);
    });
  },
});
