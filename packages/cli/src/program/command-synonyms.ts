/**
 * Suggests a command when the user types an unknown one, which may be a typo or another tool's name for the command. A
 * command that destroys, seals or overwrites is never suggested for a typo.
 * @module
 */
import { findClosestWord } from '@letterlock/protocol';
import { catalog } from './command-table.ts';

/**
 * The destructive commands. If the user types a synonym for one of these commands, the error points to the command's
 * help instead of suggesting that the user run it.
 */
export const destructiveCommands: ReadonlySet<string> = new Set([
  'seal',
  'revoke',
  'link revoke',
  'secret destroy',
  'secret remove',
  'identity revoke',
  'grant delete',
  'trust remove',
]);

/**
 * Maps each command to the words that Vault, OpenBao, age, gpg, pass, sops, kubectl and shells use for it. A hyphen
 * stands for a space, so `kv-get` matches `kv get`. A two-word match takes precedence over a one-word match.
 */
const synonymsByCommand: Readonly<Record<string, string>> = {
  'secret read':
    'read get cat show view print fetch reveal kv-get secrets-get secret-get secret-cat secret-show secret-view secret-fetch secret-open secret-decrypt',
  'secret write':
    'write put set store save add insert edit kv-put kv-set secrets-set secret-put secret-set secret-add secret-create secret-save secret-store secret-insert secret-edit secret-encrypt secret-wrap',
  'secret update': 'update patch kv-patch secret-patch',
  'secret rollback': 'rollback revert undo kv-rollback secret-revert secret-undo secret-restore',
  'secret copy': 'copy cp secret-cp',
  'secret list': 'list ls find dir kv-list kv-ls secrets-list secret-ls secret-find',
  'secret versions': 'history versions metadata kv-metadata secret-history secret-metadata secret-log',
  'secret destroy': 'destroy delete del rm remove erase purge unset kv-delete kv-destroy kv-rm',
  'secret remove': 'secret-delete secret-del secret-rm secret-rmdir secret-erase secret-purge',
  'secret share': 'secret-grant secret-allow',
  'secret import': 'secret-migrate secret-load kv-import',
  'secret export': 'dump secret-dump kv-export',
  secret: 'secrets kv',
  wrap: 'encrypt enc seal-for wrapping',
  send: 'link-create link-new link-send',
  request: 'ask link-request',
  'link confirm': 'confirm link-approve',
  'link list': 'links link-ls',
  'link status': 'link-show link-get',
  'link revoke': 'link-delete link-rm link-remove link-cancel',
  open: 'unwrap redeem receive claim unpack',
  revoke: 'withdraw cancel recall',
  lookup: 'wrap-status track',
  'key generate':
    'keygen genkey gen-key generate generate-key full-generate-key quick-generate-key key-gen key-new key-create key-make key-add key-init',
  'key import': 'key-load',
  'import secret': 'migrate',
  'key show':
    'whoami id fingerprint export pubkey public-key list-keys key-get key-list key-ls key-export key-id key-view key-read',
  'identity register': 'register enroll enrol identity-add identity-create identity-new identity-put',
  'identity admit': 'admit identity-allow identity-approve',
  invite: 'identity-invite invitation onboard',
  'identity list': 'people users recipients identities identity-ls',
  'identity show': 'identity-get identity-read identity-pin identity-view',
  'identity rotate': 'rotate rotate-key identity-update identity-renew key-rotate',
  'identity revoke': 'identity-delete identity-rm identity-remove identity-disable identity-destroy',
  'grant put':
    'allow permit authorize grant-add grant-create grant-give grant-set grant-write grant-allow policy-write policy-put policy-create policy-add',
  'grant list':
    'grants policy policies acl permissions roles grant-ls grant-get grant-show grant-read policy-list policy-read policy-get',
  'grant delete': 'deny forbid grant-rm grant-remove grant-revoke grant-del policy-delete policy-rm',
  explain: 'why can-i can auth-can-i',
  'trust add': 'pin trust-pin trust-put trust-set trust-new trust-create',
  'trust list': 'pins trust-ls',
  'trust show': 'trust-get trust-read trust-view',
  'trust remove': 'unpin trust-rm trust-delete trust-del trust-forget',
  'audit tail': 'log logs audit-log audit-logs audit-list audit-show audit-read audit-cat audit-follow',
  'audit verify': 'audit-check',
  'share check': 'share-verify share-show share-test',
  status: 'health info ping state operator-status',
  doctor: 'diagnose check debug healthcheck',
  server: 'serve start daemon listen',
  run: 'exec env with-env',
  dev: 'development sandbox playground demo',
  'init admin': 'admin create-admin add-admin',
  init: 'initialize initialise operator-init',
  unseal: 'unlock operator-unseal',
  seal: 'lock operator-seal',
  'kubernetes explain': 'describe kubernetes-describe kubernetes-why',
  'kubernetes pods': 'kubernetes-get kubernetes-list kubernetes-ls',
  'kubernetes doctor': 'kubernetes-check kubernetes-diagnose',
};

export const commandBySynonym: ReadonlyMap<string, string> = new Map(
  Object.entries(synonymsByCommand).flatMap(([command, words]) =>
    words.split(' ').map((word) => [word, command] as const),
  ),
);

/** The login commands of other tools, for which Letterlock has no equivalent. */
const loginWords: ReadonlySet<string> = new Set(['login', 'logout', 'auth', 'token', 'signin', 'session', 'approle']);

/**
 * Returns advice for an unknown command.
 * @param group - The valid command group that the user typed before the unknown word, such as `secret` in `secret get`.
 * @param next - The word that the user typed after the unknown word, such as `get` in `kv get`.
 */
export function suggestCommand(word: string, group?: string, next?: string): string {
  const input = word.toLowerCase();
  const found = [`${group ?? input}-${group === undefined ? next : input}`, ...(group === undefined ? [input] : [])]
    .map((key) => commandBySynonym.get(key))
    .find((command) => command !== undefined);
  if (found !== undefined)
    return destructiveCommands.has(found)
      ? `read "letterlock ${found} --help" first: that command is destructive`
      : `did you mean ${found}?`;
  if (group === undefined && loginWords.has(input))
    return 'there is no login and no token: your private key authenticates you; create one with "letterlock key generate"';
  const similar = findClosestWord(input, listHarmlessCommands(group));
  return similar === undefined
    ? `see "letterlock ${group === undefined ? '' : `${group} `}--help"`
    : `did you mean ${similar}?`;
}

/**
 * Lists the subcommands of a group, or the top-level commands if no group is given. Destructive commands are left out.
 */
function listHarmlessCommands(group: string | undefined): readonly string[] {
  const before = group === undefined ? '' : `${group} `;
  return [...catalog.listSubcommands(group).keys()].filter((word) => !destructiveCommands.has(`${before}${word}`));
}
