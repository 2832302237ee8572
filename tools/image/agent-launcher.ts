/** `letterlock-agent.js` in the agent's image: runs the agent, or with `startup` the command that waits for its files. @module */
import { loadScript } from './load-script.ts';

const name = process.argv[2] === 'startup' ? 'startup' : 'agent';
const run = loadScript(`${__dirname}/${name}.js`).runInThisContext() as (load: NodeJS.Require) => void;
run(require);
