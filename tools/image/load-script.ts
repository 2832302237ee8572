/** A script of CommonJS, and beside it the code that V8 has compiled of it. Only the same Node with the same flags takes that; any other compiles the source. @module */
import { existsSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { Script } from 'node:vm';

export function compiledFileOf(filename: string): string {
  return `${filename}.${process.version}-${process.arch}.cache`;
}

/** Its value is a function that takes `require`. */
export function loadScript(filename: string): Script {
  const compiled = compiledFileOf(filename);
  const source = `(function (require) {${readFileSync(filename, 'utf8')}\n})`;
  const cached = existsSync(compiled) ? { cachedData: readFileSync(compiled) } : {};
  // The code keeps this name, and is made in another folder than it runs in.
  return new Script(source, { filename: basename(filename), ...cached });
}
