/**
 * Holds the modules of the bundled program inside a startup snapshot, and loads the program's other modules from disk
 * when a command needs them (docs/adr/0027-startup-snapshot.md).
 * @module
 */
import { basename, dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';

type Exports = Record<string, unknown>;

/** One file of the bundle, converted to CommonJS. `meta` takes the place of `import.meta`. */
export type ModuleFunction = (module: { exports: Exports }, require: (id: string) => unknown, meta: object) => void;

/**
 * The built-in modules that are loaded into the snapshot. Node supports each of them there. The others, such as
 * `node:tls` and `node:http`, read options and proxy settings when they load, so they are loaded on first use.
 */
const snapshotBuiltins: ReadonlySet<string> = new Set(
  'buffer crypto dns events fs fs/promises net os path process querystring stream stream/promises timers/promises url util'.split(
    ' ',
  ),
);

/** The name of the global symbol through which a module on disk reaches the modules in the snapshot. */
const bridgeName = 'letterlock.snapshot';

export class SnapshotModules {
  readonly #functions: Readonly<Record<string, ModuleFunction>>;
  readonly #loaded = new Map<string, { exports: Exports }>();
  #findFolder: (() => string) | undefined;
  #requireFromDisk: NodeJS.Require | undefined;

  /** Evaluates every module. */
  constructor(functions: Readonly<Record<string, ModuleFunction>>) {
    this.#functions = functions;
    for (const name of Object.keys(functions)) this.get(name);
  }

  /** Returns the exports of a module in the snapshot. */
  get(name: string): Exports {
    let module = this.#loaded.get(name);
    if (module === undefined) {
      module = { exports: {} };
      this.#loaded.set(name, module);
      const getUrl = (): string => pathToFileURL(join(this.#getFolder(), name)).href;
      this.#functions[name]!(module, (id) => this.#require(id), Object.defineProperty({}, 'url', { get: getUrl }));
    }
    return module.exports;
  }

  /**
   * Allows modules to be loaded from disk. Call this when a process starts from the snapshot.
   * @param findFolder - Returns the folder of the bundle's files. It is called only if a command needs that folder.
   */
  resume(findFolder: () => string): void {
    let folder: string | undefined;
    this.#findFolder = () => (folder ??= findFolder());
  }

  #getFolder(): string {
    if (this.#findFolder === undefined)
      throw new Error("Cannot create the snapshot: a module needs the program's location while it loads");
    return this.#findFolder();
  }

  #require(id: string): unknown {
    const isFile = id.startsWith('./');
    if (isFile && Object.hasOwn(this.#functions, basename(id))) return this.get(basename(id));
    if (!isFile && this.#findFolder === undefined) return requireBuiltin(id);
    // Libraries on disk also call this function, through a helper of esbuild that is in the snapshot. They need the real
    // modules: they call `node:assert` as a function, and expect an error for an optional package that is absent.
    const builtin = process.getBuiltinModule(id);
    if (builtin !== undefined) return builtin;
    this.#requireFromDisk ??= this.#createDiskLoader();
    return this.#requireFromDisk(id);
  }

  /**
   * Returns a `require` for the bundle's folder. A module from disk that imports a module of the snapshot must receive
   * the snapshot's instance. With a second instance, `instanceof` would fail for errors and for `SecretBytes`.
   */
  #createDiskLoader(): NodeJS.Require {
    const { createRequire, registerHooks } = process.getBuiltinModule('node:module');
    const folderUrl = pathToFileURL(this.#getFolder()).href;
    Object.defineProperty(globalThis, Symbol.for(bridgeName), { value: this });
    registerHooks({
      load: (url, context, loadNext) => {
        const name = basename(url);
        // A library on disk may list the members of a built-in module, which a stand-in does not support.
        const isShared = this.#loaded.has(name) && !('require_node_http' in this.get(name));
        if (dirname(url) !== folderUrl || !isShared) return loadNext(url, context);
        const names = Object.keys(this.get(name));
        const source = `const all = globalThis[Symbol.for('${bridgeName}')].get('${name}');
          ${names.map((each, index) => `const _${index} = all.${each}; export { _${index} as ${each} };`).join('\n')}`;
        return { format: 'module', source, shortCircuit: true };
      },
    });
    return createRequire(`${folderUrl}/`);
  }
}

/** Returns a built-in module, or a stand-in that loads the module when one of its members is first read. */
function requireBuiltin(id: string): unknown {
  const load = (): Exports => process.getBuiltinModule(id) as Exports;
  if (snapshotBuiltins.has(id.replace(/^node:/, ''))) return load();
  // The proxy is the prototype, because esbuild's import helper copies a module and keeps only its prototype.
  const get = (_target: object, member: string): unknown => (member === '__esModule' ? undefined : load()[member]);
  return Object.create(new Proxy({}, { get }));
}
