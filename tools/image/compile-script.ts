/** `compile-script.ts FILE`: writes its compiled code, for the Node and the flags that this runs with. @module */
import { writeFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { compiledFileOf, loadScript } from './load-script.ts';

const filename = process.argv[2]!;
// Every function, and not only those that run while it is loaded. The code names the flags as they are when it is written.
setFlagsFromString('--no-lazy');
const script = loadScript(filename);
setFlagsFromString('--lazy');
writeFileSync(compiledFileOf(filename), script.createCachedData());
