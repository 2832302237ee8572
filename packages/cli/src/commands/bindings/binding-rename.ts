/** `letterlock binding rename`: gives a SecretBinding a new name, and moves its values to that name. @module */
import { holderOptions } from '../../binding-change/resolve-holders.ts';
import { openBindingSession } from '../../binding-change/session.ts';
import { renameBinding } from '../../binding-rename/rename-binding.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import { namespaceOption } from '../../kubernetes/namespace.ts';
import { defineCommand } from '../../program/command.ts';
import { resolveBindingPlace } from '../../secrets/binding-names.ts';

export const bindingRenameCommand = defineCommand({
  description:
    'Creates a binding with the new name, copies the latest version of every secret to it, moves the pods and ' +
    'published Secrets over, and deletes the old binding last. Running pods keep their files. You must be a writer ' +
    'of every secret, and have the role admin in the namespace. With keyHeldBy: Pod or Reader, you must also be a ' +
    'keeper or recipient.\n\n' +
    'The command stops before it deletes the old binding if a workload names that binding in an annotation, or if ' +
    'no keeper serves the new name yet. Fix the cause, and run the same command again. That also continues an ' +
    'interrupted rename.\n\n' +
    'If Helm, Argo CD or Flux manages the binding, the command only copies the values to the new name. You then ' +
    'rename the binding in its source.',
  arguments: { '<old>': 'the binding, as NAME or NAMESPACE/NAME', '<new>': 'its new name, in the same namespace' },
  options: {
    '--force':
      'rename although values are lost: one-time secrets, the earlier versions of a binding with deletionPolicy: Purge, or a value that was written to the new binding during the rename; also accept a new name that has retained values',
    ...holderOptions,
    ...namespaceOption,
    ...clusterOptions,
  },
  examples: { 'letterlock binding rename orders-db orders -n shop': 'rename the binding orders-db to orders' },
  async run(context, { arguments: [old = '', name = ''], options }) {
    const from = await resolveBindingPlace(old, options, 'the old name');
    const { namespace } = from;
    const to = await resolveBindingPlace(name.includes('/') ? name : `${namespace}/${name}`, {}, 'the new name');
    if (to.namespace !== namespace)
      throw createUsageError(
        'Cannot rename: a binding cannot move to another namespace',
        'write its values there again',
      );
    if (to.binding === from.binding)
      throw createUsageError('Cannot rename: both names are the same', 'give the new name last');
    using session = await openBindingSession(context, from, { ...options, namespace });
    await renameBinding(session, { from, to, isForced: options.force });
  },
});
