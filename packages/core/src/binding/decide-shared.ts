/**
 * Handles the fields of a SecretBinding that extend access to stored values: `shareEarlierValuesWith`, `recipients`
 * and `allowCopyFrom`. Only the admission policy `letterlock-share` checks who sets them, so a server that runs without
 * that policy ignores them.
 * @module
 */
import type { Binding } from './binding.ts';
import { formatHolderNames } from './find-waiting.ts';
import type { Condition, ObservedBinding } from './observed-binding.ts';

/** Returns the binding as if it had none of the sharing fields. The readers of a `Reader` binding are not affected. */
export function withoutSharing(binding: Binding): Binding {
  const secrets = binding.secrets.map((secret) => {
    const { allowCopyFrom: _, ...others } = secret;
    return others;
  });
  return { ...binding, sharedWith: [], recipients: [], secrets };
}

/**
 * Computes the `Shared` condition. It affects neither `Ready` nor the pods, which do not depend on the recipients.
 * @returns Undefined if the binding uses none of the sharing fields.
 */
export function decideShared(
  binding: Binding,
  { isSharingEnabled, secrets }: Pick<ObservedBinding, 'isSharingEnabled' | 'secrets'>,
): Pick<Condition, 'status' | 'reason' | 'message'> | undefined {
  const fields = listSharingFields(binding).join(', ');
  if (fields === '') return undefined;
  if (isSharingEnabled !== true) {
    const message = `The service ignores ${fields}, because no admission policy checks who sets them: ask the cluster's admins to run "helm upgrade" with policies.enabled=true`;
    return { status: 'False', reason: 'SharingDisabled', message };
  }
  if (binding.keyHeldBy === 'Pod') {
    if (secrets === undefined)
      return {
        status: 'Unknown',
        reason: 'Sealed',
        message: 'The service is sealed: unseal it with "letterlock unseal"',
      };
    for (const { name, version, gone, opensOnce, recipients = [] } of secrets) {
      // A one-time secret is encrypted only to the pod that opens it.
      if (version === undefined || gone !== undefined || opensOnce === true) continue;
      const lacking = binding.recipients.filter(({ thumbprint }) => !recipients.includes(`k:${thumbprint}`));
      if (lacking.length === 0) continue;
      const ids = new Set([...binding.holders, ...binding.recipients].map(({ thumbprint }) => thumbprint));
      const command = `letterlock secret write ${name} --binding ${binding.namespace}/${binding.name} --to=${[...ids].join(' --to=')}`;
      const message = `${name} was not encrypted to these recipients (${formatHolderNames(lacking)}). Verify the ids, then write it again: ${command}`;
      return { status: 'False', reason: 'RewriteNeeded', message };
    }
  }
  return { status: 'True', reason: 'Shared', message: `The service applies ${fields}` };
}

function listSharingFields({ sharedWith, recipients, secrets }: Binding): readonly string[] {
  return [
    ...(sharedWith.length > 0 ? ['spec.workload.shareEarlierValuesWith'] : []),
    ...(recipients.length > 0 ? ['spec.recipients'] : []),
    ...(secrets.some(({ allowCopyFrom }) => allowCopyFrom !== undefined) ? ['spec.secrets[].allowCopyFrom'] : []),
  ];
}
