/** Chooses the files of the bundled program that go into the startup snapshot. @module */

/**
 * The dynamically imported source files that the snapshot contains, with their static imports. Every command pays for
 * the size of the snapshot, so it has only the commands that scripts run most. The others load their own files from
 * disk, and still share the parser, the SDK and the cryptography with the snapshot.
 */
const everydayModules = ['start', 'caller', 'program', 'secret-read', 'secret-write', 'wrap', 'open', 'run'] as const;

const staticImport = /^(?:import (?:.* from )?|\} from )"\.\/([^"]+)";$/gm;

/**
 * Lists the files for the snapshot. The first is the file that exports `start`.
 * @param names - The names of all files of the bundle, such as `secret-read-I7TBD6EO.js`.
 * @param read - Returns the text of a file of the bundle.
 * @throws Error if the bundle does not have exactly one file for each everyday module.
 */
export function selectModules(names: readonly string[], read: (name: string) => string): readonly string[] {
  const selected = new Set(
    everydayModules.map((module) => {
      const found = names.filter((name) => new RegExp(`^${module}-[A-Z0-9]{8}\\.js$`).test(name));
      if (found.length !== 1)
        throw new Error(
          `Cannot prepare the snapshot: the bundle has ${found.length} files for ${module}.ts; update tools/snapshot/select-modules.ts`,
        );
      return found[0]!;
    }),
  );
  // Iterating over a Set also visits the members that are added during the iteration.
  for (const name of selected) for (const [, imported] of read(name).matchAll(staticImport)) selected.add(imported!);
  return [...selected];
}
