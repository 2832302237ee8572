/** Runs the commands that need a quorum of admins. @module */
import { match } from 'node:assert';
import { namespaceFlag, servers } from '../04-durable/installation.ts';
import { readNextCommand, runAs } from '../run/people.ts';
import type { World } from '../run/world.ts';

/** Has two admins approve a change, and returns the command with which the new admins check their shares. */
export function approve(world: World, options: string, [first, second]: readonly [string, string]): string {
  const signed = runAs(world, first, `quorum change ${options}`);
  return readNextCommand(runAs(world, second, readNextCommand(signed)));
}

export function unseal(world: World, [first, second]: readonly [string, string]): void {
  runAs(world, first, 'unseal', { status: 6 });
  const output = runAs(world, second, 'unseal');
  for (const pod of servers) match(output, new RegExp(`^replica +${pod} unsealed`, 'm'));
  match(output, /The pod runs the pinned image/);
}

export async function waitForListening(world: World): Promise<void> {
  const isListening = (pod: string): boolean =>
    world.tryKubectl(`${namespaceFlag} logs ${pod}`).stdout.includes('"msg":"Listening"');
  await world.eventually('not every server was listening', () => servers.every(isListening), 180);
}
