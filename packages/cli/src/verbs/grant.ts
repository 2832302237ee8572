/** `letterlock grant …` and `letterlock explain`: who may do what on which path, for admins. @module */
import { bindingRoot, isReservedPath, isSecretPath, verbs, type Grant, type Verb } from '@letterlock/protocol';
import { connect } from '../connect.ts';
import { usage } from '../exit-status.ts';
import { shownName } from '../given.ts';
import { operate } from '../operations.ts';
import { nameAndId, required, resolveGrantee } from '../people.ts';
import { formatTime, parseDuration } from '../time-text.ts';
import { defineVerb } from '../verb.ts';

export const putGrant = defineVerb({
  description: `Verbs are ${verbs.join(', ')}. To open a wrap nobody needs a grant: being its recipient is the right. Pods have rights from SecretBindings alone. A grant replaces the one for the same path.`,
  options: {
    '--who <name>': 'an id or a pinned name',
    '--verbs <verbs...>': 'separated by commas or blanks',
    '--path <path>': 'the path, which covers itself and what is below it',
    '--for <duration>': 'how long it lasts, such as 90d; default for ever',
  },
  singleValued: { '--who': 'run the command once for each grantee' },
  examples: {
    'letterlock grant put --who alice --verbs wrap --path team-a --key admin.key': 'let alice wrap below team-a',
    'letterlock grant put --who ci --verbs wrap,destroy --path team-a/db --for 30d --key admin.key': 'for a month',
  },
  async run(context, { options }) {
    const who = resolveGrantee(context, required(options.who, '--who', 'an id, a pinned name or a workload'));
    const path = required(options.path, '--path', 'a path such as team-a/db');
    if (!isSecretPath(path))
      throw usage('Cannot grant: --path is not a path', 'it has 1 to 16 segments of a-z 0-9 . _ -');
    const given = required(options.verbs, '--verbs', `some of ${verbs.join(', ')}`);
    if (!given.every((word): word is Verb => verbs.some((known) => known === word))) {
      throw usage('Cannot grant: a verb is not known', `known are: ${verbs.join(', ')}`);
    }
    const lifeSeconds = options.for === undefined ? undefined : parseDuration(options.for, '--for');
    if (who.startsWith('spiffe://'))
      context.output.warn('This grant gives nothing: pods have rights from SecretBindings alone.');
    if (isReservedPath(path))
      context.output.warn(`This grant gives nothing: below ${bindingRoot}/ rights come from SecretBindings alone.`);
    using connected = await connect(context);
    const { client } = connected;
    const { signal } = context;
    const until = lifeSeconds === undefined ? undefined : (await client.serverSeconds({ signal })) + lifeSeconds;
    const grant: Grant = { who, verbs: given, path, ...(until === undefined ? {} : { until }) };
    const rows = [
      ['granted', given.join(', ')],
      ['on', `${path} and below`],
      ['to', who],
      ['until', until === undefined ? 'for ever' : formatTime(until)],
    ] as const;
    await operate(context, connected, { does: 'Granting', name: 'grant.put', args: grant, rows });
  },
});

export const deleteGrant = defineVerb({
  options: {
    '--who <name>': 'an id, a pinned name, or a workload',
    '--path <path>': 'exactly the path of the grant',
  },
  singleValued: { '--who': 'run the command once for each grantee' },
  examples: { 'letterlock grant delete --who alice --path team-a --key admin.key': 'take it back' },
  async run(context, { options }) {
    const who = resolveGrantee(context, required(options.who, '--who', 'an id, a pinned name or a workload'));
    const path = required(options.path, '--path', 'the path of the grant');
    using connected = await connect(context);
    const grants = await context.progress('Looking', connected.client.grants({ signal: context.signal }));
    const paths = grants.filter((grant) => grant.who === who).map((grant) => grant.path);
    // Who mistypes a path believes that a right is gone.
    if (!paths.includes(path)) {
      const others = paths.length === 0 ? 'nor on any other path' : `but there is one on: ${paths.join(', ')}`;
      context.output.warn(`There was no grant of ${nameAndId(context, who)} on ${shownName(path)}, ${others}.`);
    }
    const rows = [
      ['deleted', path],
      ['of', who],
    ] as const;
    await operate(context, connected, { does: 'Deleting', name: 'grant.delete', args: { who, path }, rows });
  },
});

export const listGrants = defineVerb({
  options: { '--who <name>': 'only those of an id, a pinned name, or a workload' },
  singleValued: { '--who': 'run the command once for each grantee' },
  examples: {
    'letterlock grant list --key admin.key': 'list all',
    'letterlock grant list --who alice --key admin.key -o json': 'those of alice, for a script',
  },
  async run(context, { options }) {
    const who = options.who === undefined ? undefined : resolveGrantee(context, options.who);
    using connected = await connect(context);
    const grants = await context.progress('Listing', connected.client.grants({ signal: context.signal }));
    const chosen = grants.filter((grant) => who === undefined || grant.who === who).map((grant) => ({ ...grant }));
    context.output.list('grants', chosen, ['PATH', 'VERBS', 'UNTIL', 'WHO'], (grant) => [
      grant.path,
      grant.verbs.join(','),
      grant.until === undefined ? 'for ever' : formatTime(grant.until),
      nameAndId(context, grant.who),
    ]);
  },
});

export const explainDecision = defineVerb({
  options: {
    '--who <name>': 'an id, a pinned name, or spiffe://<trust domain>/ns/<namespace>/sa/<account>',
    '--verb <verb>': verbs.join(', '),
    '--path <path>': 'the path',
  },
  singleValued: { '--who': 'run the command once for each grantee' },
  examples: { 'letterlock explain --who alice --verb wrap --path team-a/db --key admin.key': 'may alice wrap there?' },
  async run(context, { options }) {
    const who = resolveGrantee(context, required(options.who, '--who', 'an id, a pinned name or a workload'));
    const verbGiven = required(options.verb, '--verb', `one of ${verbs.join(', ')}`);
    const verbAsked = verbs.find((known): known is Verb => known === verbGiven);
    if (verbAsked === undefined) throw usage('Cannot explain: the verb is not known', `known are: ${verbs.join(', ')}`);
    const path = required(options.path, '--path', 'a path such as team-a/db');
    using connected = await connect(context);
    const asking = connected.client.explain({ who, verb: verbAsked, path }, { signal: context.signal });
    const { allowed, reason } = await context.progress('Asking', asking);
    context.output.result({ allowed, reason, who, verb: verbAsked, path }, [
      ['', allowed ? 'allowed' : 'denied'],
      ['', reason],
    ]);
  },
});
