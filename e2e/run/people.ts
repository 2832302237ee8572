/** Runs commands as people who each have their own key and home folder, as on separate computers. @module */
import { strictEqual } from 'node:assert';
import { join } from 'node:path';
import { readerPod, readPassword } from './workloads.ts';
import type { World } from './world.ts';

/** Runs `kubectl letterlock` with a person's key and home folder, and returns standard output and standard error. */
export function runAs(
  world: World,
  name: string,
  words: string,
  options: { status?: number; input?: string } = {},
): string {
  const { status: expected = 0, input = '' } = options;
  const variables = { HOME: join(world.folder, 'home', name) };
  const { status, stdout, stderr } = world.tryKubectl(`letterlock ${words} --key ${name}.key`, {
    input,
    variables,
    seconds: 120,
  });
  strictEqual(status, expected, `"${words}", as ${name}, exited with ${status}\n${stdout}${stderr}`);
  return `${stdout}${stderr}`;
}

/** Returns the words of the command that an output tells the next admin to type. */
export function readNextCommand(output: string): string {
  const words = /kubectl letterlock (.+) --key KEY$/m.exec(output)?.[1];
  if (words === undefined) throw new Error(`The output names no command:\n${output}`);
  return words;
}

/** Writes the password of the binding `orders-db` with the key `writer.key`. */
export function writePassword(world: World, namespace: string, password: string): void {
  const words = `secret write db --binding ${namespace}/orders-db --generate username:16 --from-file password=-`;
  runAs(world, 'writer', words, { input: password });
}

/** Waits until a pod's file contains the password. */
export async function waitForPodPassword(
  world: World,
  namespace: string,
  pod: string,
  password: string,
): Promise<void> {
  const hasPassword = (): boolean => readPassword(world, namespace, pod) === password;
  await world.eventually(`${pod} did not have the password`, hasPassword, 180);
}

/** Creates a pod that reads the binding, as soon as the webhook admits it, and waits until it has the password. */
export async function startReader(world: World, namespace: string, pod: string, password: string): Promise<void> {
  const input = JSON.stringify(readerPod(await world.image('app'), namespace, pod));
  await world.eventually(`${pod} was not admitted`, () => world.tryKubectl('apply -f -', { input }).status === 0, 180);
  await waitForPodPassword(world, namespace, pod, password);
}
