import { describe, expect, test } from '@jest/globals';
import { routes } from '@letterlock/protocol';
import { classifications, classify, expandName } from './classification.ts';
import { listFields, listFieldsOf } from './fields.ts';
import { listMessages, readAgentProto } from './messages.ts';
import { listPodFields } from './pod-fields.ts';
import { findWrongFiles } from './tenant.ts';

describe('the classification', () => {
  test('names each field that the service sends exactly once, and nothing else', () => {
    const classified = classifications.flatMap(({ fields }) => fields.flatMap((pattern) => expandName(pattern)));
    const sent = [...listFields(), ...listPodFields()].map(({ name }) => name);
    expect(classified.toSorted()).toEqual(sent.toSorted());
  });

  test('refuses a new field of a Watch event', () => {
    const proto = readAgentProto().replace('message Event {', 'message Event {\n  repeated string run_command = 99;');
    const names = listFields(listMessages(proto)).map(({ name }) => name);
    expect(() => names.map((name) => classify(name))).toThrow('Classify the field Watch.runCommand');
  });

  test('refuses a new gRPC method', () => {
    const proto = readAgentProto().replace('service Agent {', 'service Agent {\n  rpc Run(Call) returns (Reply);');
    expect(() => listMessages(proto)).toThrow('Add the gRPC method Run');
  });

  test('refuses a new route', () => {
    expect(() => listMessages(readAgentProto(), [...Object.keys(routes), 'run'])).toThrow('Add the route run');
  });

  test('refuses a signed document whose claims it does not know', () => {
    const schema = { type: 'object', properties: { order: { type: 'string', description: 'letterlock-order+jws' } } };
    expect(() => listFieldsOf('run', schema)).toThrow('Add the claims of a JWS in run');
  });
});

describe('findWrongFiles()', () => {
  const [first, second] = ['db/password 440 genuine-db-1', 'db/password 440 genuine-db-2'];

  test.each([
    { name: 'accepts newer versions', states: [first, second], wrong: undefined },
    { name: 'reports a rollback', states: [second, first], wrong: `rolled back: ${first}` },
    { name: 'reports another mode', states: [first.replace('440', '444')], wrong: expect.stringMatching(/^forged/) },
    { name: 'reports a further file', states: [`${first}\nenv 440 x`], wrong: expect.stringMatching(/^forged/) },
  ])('$name', ({ states, wrong }) => {
    expect(findWrongFiles('db', states)).toEqual(wrong);
  });
});
