/** Runs `make image`, which bundles the server and the agent, and writes an image and an SBOM for each. @module */
import { copyFileSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { collectLicences, noticesFile } from '../package/licences.ts';
import { getMachineArchitecture } from './archive.ts';
import { describeBundledPackages, writeBillOfMaterials } from './bill-of-materials.ts';
import { bundle, setModes } from './bundle.ts';
import { engineNames, findEngine, buildImageArchive } from './engines.ts';
import { describeImageBase } from './image-contents.ts';
import { imagePrograms } from './image-programs.ts';

const root = join(import.meta.dirname, '../..');
const usage = `Usage: make image ARGUMENTS="[program…] [options]"

Builds container images as tar files in dist/image, each with a software bill of materials (SBOM).

After you push the images, sign their digests with "letterlock release sign" (docs/how-to/sign-releases.md).

  program                      ${Object.keys(imagePrograms).join(' or ')} (default: both)
  --base IMAGE                 a distroless Node 26 base image, ideally pinned by digest; needs a container engine
                               (default: assemble a base from this machine's Node and libraries)
  --engine NAME                the container engine: ${engineNames.join(', ')}
                               (default: the first that works, or none without --base)
  --architecture amd64|arm64   the target architecture (default: this machine's)
  --repository NAME            name the image NAME/letterlock-<program>:<version> (default: localhost)
`;

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      engine: { type: 'string' },
      base: { type: 'string' },
      architecture: { type: 'string' },
      repository: { type: 'string', default: 'localhost' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(usage);
    return;
  }
  // A container engine needs a base image to build on.
  const found = values.base === undefined ? 'none' : findEngine();
  const engine = values.engine === undefined ? found : parseChoice(engineNames, values.engine);
  const architecture =
    values.architecture === undefined
      ? getMachineArchitecture()
      : parseChoice(['amd64', 'arm64'] as const, values.architecture);
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { readonly version: string };
  const output = join(root, 'dist/image');
  const names = Object.keys(imagePrograms);
  for (const name of positionals.length === 0 ? names : positionals.map((word) => parseChoice(names, word))) {
    const started = Date.now();
    const program = imagePrograms[name]!;
    const context = join(output, name);
    bundle(root, program, context);
    copyFileSync(join(root, 'LICENSE'), join(context, 'LICENSE'));
    writeFileSync(join(context, noticesFile), collectLicences(root, context));
    setModes(context);
    const file = join(output, `letterlock-${name}-${architecture}.tar`);
    const scratch = join(output, `.scratch-${name}`);
    const repository = `${values.repository}/letterlock-${name}`;
    const image = `${repository}:${version}`;
    await buildImageArchive(engine, {
      name: image,
      dockerfile: join(root, program.dockerfile),
      context,
      file,
      scratch,
      architecture,
      ...(values.base === undefined ? {} : { baseImage: values.base }),
    });
    rmSync(scratch, { recursive: true, force: true });
    writeBillOfMaterials(
      join(output, `letterlock-${name}.sbom.json`),
      { type: 'container', name: repository, version, file },
      [...describeBundledPackages(root, context), ...describeImageBase(file, scratch)],
    );
    const how = engine === 'none' ? 'without a container engine' : `with ${engine}`;
    const mebibytes = Math.round(statSync(file).size / 1024 / 1024);
    const seconds = ((Date.now() - started) / 1000).toFixed(1);
    process.stdout.write(`${image}  ${file}  ${mebibytes} MiB, built ${how} in ${seconds} s\n`);
  }
}

function parseChoice<T extends string>(allowed: readonly T[], word: string): T {
  const found = allowed.find((each) => each === word);
  if (found === undefined)
    throw new Error(`Cannot use ${JSON.stringify(word)}: choose from ${allowed.join(', ')}\n${usage}`);
  return found;
}

try {
  await main();
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exitCode = 1;
}
