/**
 * Reads the limits that the host places on this process, mostly from /proc.
 * @module
 */
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { basename, join } from 'node:path';
import { isSea } from 'node:sea';

const cgroupRoot = '/sys/fs/cgroup';

export interface MachineFacts {
  /** The lowest port that this process can bind with its current privileges. */
  readonly firstBindablePort: number;
  /** The number of this process's bytes that are swapped out, or undefined if the system does not report it. */
  readonly swappedBytes: number | undefined;
  /** The disks to which this process's memory can be swapped out, as far as the system reports them. */
  readonly swapDisks: readonly string[];
  /** The maximum number of threads that the server can use on this platform. */
  readonly maxThreads: number;
  /** The container's memory limit, or the host's memory if there is no lower limit. */
  readonly memoryBytes: number;
}

/** Reads this host's limits on ports, swap, threads and memory. On a system without /proc, it assumes the usual defaults. */
export function readMachineFacts(): MachineFacts {
  const status = readOptional('/proc/self/status');
  const effective = BigInt(`0x${/^CapEff:\s*([0-9a-f]+)$/m.exec(status)?.[1] ?? '0'}`);
  const mayBindAnyPort = process.getuid?.() === 0 || ((effective >> 10n) & 1n) === 1n;
  const firstUnprivileged = Number(readOptional('/proc/sys/net/ipv4/ip_unprivileged_port_start').trim() || '1024');
  const swapped = /^VmSwap:\s*(\d+) kB$/m.exec(status)?.[1];
  return {
    firstBindablePort: mayBindAnyPort ? 0 : firstUnprivileged,
    swappedBytes: swapped === undefined ? undefined : Number(swapped) * 1024,
    swapDisks: findSwapDisks(readOptional),
    // The standalone executable cannot start worker threads, because a worker needs its own entry file. Only Linux lets
    // several worker threads share a port (SO_REUSEPORT), so other systems get the main thread and one worker.
    maxThreads: isSea() ? 1 : process.platform === 'linux' ? Infinity : 2,
    memoryBytes: readMemoryLimit(),
  };
}

/** Returns the container's memory limit in bytes, or the host's memory if there is no lower limit. */
export function readMemoryLimit(): number {
  // Without a limit, `constrainedMemory` returns either 0 or a huge number.
  return Math.min(process.constrainedMemory() || Infinity, totalmem());
}

function readOptional(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return '';
  }
}

/**
 * Returns the disks to which this process's memory can be swapped out.
 *
 * A container sees its host's swap devices in /proc/swaps. A sandbox may hide those devices, and swapping is then
 * detected only after it has happened, through `swappedBytes`. Only a cgroup v2 limit counts as forbidding swap,
 * because the kernel ignores cgroup v1's limits when the host runs short of memory.
 * @param read - Reads a file, and returns '' if it does not exist.
 * @source kernel documentation: cgroup-v2 "memory.swap.max", cgroup-v1/memory §2.4, zram "writeback"
 */
export function findSwapDisks(read: (path: string) => string): readonly string[] {
  const [, ...lines] = read('/proc/swaps').trim().split('\n');
  const devices = lines.map((line) => line.split(/\s/, 1)[0]!).filter((device) => !isInMemory(device, read));
  return devices.length === 0 || isSwapForbidden(read) ? [] : devices;
}

/** Checks whether a swap device is compressed memory (zram) that does not write back to a disk. */
function isInMemory(device: string, read: (path: string) => string): boolean {
  if (!/^\/dev\/zram\d+$/.test(device)) return false;
  return ['', 'none'].includes(read(`/sys/block/${basename(device)}/backing_dev`).trim());
}

/** Checks whether this process's cgroup or an ancestor forbids swapping. A container sees its cgroup as the root. */
function isSwapForbidden(read: (path: string) => string): boolean {
  const own = /^0::\/(.*)$/m.exec(read('/proc/self/cgroup'))?.[1] ?? '';
  const parts = own.split('/').filter((part) => part !== '' && part !== '..');
  const folders = parts.map((_, index) => join(cgroupRoot, ...parts.slice(0, index + 1)));
  return [cgroupRoot, ...folders].some((folder) => read(join(folder, 'memory.swap.max')).trim() === '0');
}
