/** Lists the programs that have their own image. @module */

/** The inputs for bundling one program and building its image. */
export interface ImageProgram {
  readonly dockerfile: string;
  /** Maps each bundled file's name to its source. The first is the main program. It or the chart starts the others. */
  readonly entries: Readonly<Record<string, string>>;
  /**
   * The module type, as in package.json. CommonJS starts faster, because importing a built-in module from an ES module
   * also loads its lazy members.
   */
  readonly type: 'module' | 'commonjs';
  /** The entry, if any, that gets a V8 code cache. This shortens the agent's startup, which every pod waits for. */
  readonly compiled?: string;
  /** Whether the bundle includes the web page for links. The bundled code reads it from `page-files.json`. */
  readonly hasPage?: boolean;
  /** The folders of .proto files to copy. The bundled code reads them from `../proto`. */
  readonly protoFolders: readonly string[];
}

export const imagePrograms: Readonly<Record<string, ImageProgram>> = {
  server: {
    dockerfile: 'deploy/Dockerfile.server',
    entries: {
      letterlock: 'packages/cli/src/main.ts',
      'pkcs12-child': 'packages/cli/src/pkcs12/pkcs12-child.ts',
      'listener-thread': 'packages/server/src/listeners/listener-thread.ts',
      'clean-up': 'packages/server/src/clean-up-main.ts',
      'etcd-certificates': 'packages/server/src/etcd-certificates-main.ts',
      'webhook-ca': 'packages/server/src/webhook-ca-main.ts',
      publisher: 'packages/publisher/src/main.ts',
    },
    type: 'module',
    hasPage: true,
    protoFolders: ['node_modules/etcd3/proto'],
  },
  agent: {
    dockerfile: 'deploy/Dockerfile.agent',
    entries: {
      'letterlock-agent': 'tools/image/agent-launcher.ts',
      agent: 'packages/agent/src/main.ts',
      startup: 'packages/agent/src/startup-main.ts',
    },
    type: 'commonjs',
    compiled: 'agent',
    protoFolders: [],
  },
};
