/**
 * Provides the Docker daemon, skopeo and a registry for testing the guide that builds and pushes images. The programs
 * come from Debian packages, which are unpacked into a cache rather than installed.
 * @module
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { reservePort } from '@letterlock/server/testing/ports';

const packages = ['docker.io', 'containerd', 'runc', 'docker-registry', 'skopeo'];

export interface Engines {
  /** The registry's address, `localhost:<port>`, which Docker reaches without TLS. */
  readonly registry: string;
  /** The environment in which `docker` and `skopeo` are on the PATH and can reach the daemon and the registry. */
  readonly variables: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

/**
 * Starts the Docker daemon and the registry.
 * @param folder - An empty folder for their data, which the caller deletes.
 */
export async function startEngines(folder: string): Promise<Engines> {
  const root = unpack();
  const libraries = execFileSync('sh', ['-c', `dirname "$(find '${root}/usr/lib' -name 'libgpgme.so.*' | head -1)"`]);
  const port = await reservePort();
  const registry = `localhost:${port}`;
  const socket = `unix://${folder}/docker.sock`;
  const variables = {
    PATH: `${root}/usr/bin:${root}/usr/sbin:${process.env['PATH'] ?? ''}`,
    LD_LIBRARY_PATH: libraries.toString().trim(),
    DOCKER_HOST: socket,
    HOME: folder,
  };
  const skopeo = join(folder, '.config/containers');
  mkdirSync(skopeo, { recursive: true });
  writeFileSync(join(skopeo, 'policy.json'), '{"default":[{"type":"insecureAcceptAnything"}]}');
  writeFileSync(join(skopeo, 'registries.conf'), `[[registry]]\nlocation = "${registry}"\ninsecure = true\n`);
  const configuration = join(folder, 'registry.json');
  writeFileSync(
    configuration,
    JSON.stringify({
      version: 0.1,
      storage: { filesystem: { rootdirectory: join(folder, 'registry') } },
      http: { addr: `127.0.0.1:${port}` },
    }),
  );
  const start = (program: string, ...args: readonly string[]): ChildProcess =>
    spawn(program, args, { env: variables, stdio: 'ignore' });
  const started = [
    start('docker-registry', 'serve', configuration),
    start(
      'dockerd',
      `--host=${socket}`,
      `--data-root=${folder}/docker`,
      `--exec-root=${folder}/run`,
      `--pidfile=${folder}/docker.pid`,
      // The containers need no network, and the machine's firewall rules must stay untouched.
      '--bridge=none',
      '--iptables=false',
      '--ip6tables=false',
    ),
  ];
  const engines = {
    registry,
    variables,
    async stop() {
      for (const child of started) if (child.exitCode === null && child.kill()) await once(child, 'exit');
    },
  };
  while (!isDockerReady(variables)) {
    if (started.some(({ exitCode }) => exitCode !== null)) {
      await engines.stop();
      throw new Error('Cannot start docker and a registry: docker needs root on Linux');
    }
    await sleep(200);
  }
  return engines;
}

function isDockerReady(env: Record<string, string>): boolean {
  try {
    execFileSync('docker', ['info'], { env, stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

/** Unpacks the Debian packages unless they are cached, and returns their root folder. */
function unpack(): string {
  const cached = join(
    process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'),
    'letterlock',
    `engines-${process.arch}`,
  );
  if (!existsSync(cached)) {
    const folder = `${cached}.${process.pid}`;
    try {
      execFileSync(join(import.meta.dirname, '../../tools/debian/unpack.sh'), [folder, ...packages], {
        stdio: 'inherit',
      });
      renameSync(folder, cached);
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  }
  return join(cached, 'root');
}
