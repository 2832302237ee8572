/** Reads the Kubernetes objects in a YAML or JSON file. @module */
import { parseAllDocuments, type Document } from 'yaml';
import { formatSafePath } from '../errors/displayable-values.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { readTextFile } from '../files/read-file.ts';

/** The parts of a Kubernetes object that identify it. Nothing has been validated. */
export interface Manifest {
  readonly kind?: unknown;
  readonly metadata?: { readonly name?: unknown; readonly namespace?: unknown } | null;
  readonly spec?: Readonly<Record<string, unknown>> | null;
  readonly items?: unknown;
}

/** A file of manifests, with the position of each document in the file's text. */
export interface ManifestFile {
  readonly text: string;
  readonly documents: readonly { readonly parsed: Document.Parsed; readonly manifest: Manifest }[];
}

/** Large enough for the output of `kubectl get` with a thousand envelopes of ordinary size. */
const maxFileBytes = 16 * 1024 * 1024;

/**
 * Reads a file of YAML documents or JSON.
 * @throws A usage error if the file cannot be read or parsed. The error never quotes the file.
 */
export function readManifestFile(path: string): ManifestFile {
  const text = readTextFile(path, maxFileBytes, 'the manifest');
  const documents = parseAllDocuments(text).map((parsed) => {
    const refuse = (where: string): Error =>
      createUsageError(
        `Cannot read ${formatSafePath(path)}: it is not valid YAML${where}`,
        'correct the file, and remove any markers of a merge conflict',
      );
    const [error] = parsed.errors;
    if (error !== undefined) throw refuse(` (line ${error.linePos?.[0].line ?? 1})`);
    try {
      const value: unknown = parsed.toJS();
      return { parsed, manifest: typeof value === 'object' && value !== null ? value : {} };
    } catch {
      throw refuse(', because of an alias');
    }
  });
  return { text, documents };
}

/** Returns the objects of one kind in a file, including those in a list that `kubectl get` printed. */
export function listManifests({ documents }: ManifestFile, kind: string): readonly Manifest[] {
  return documents
    .flatMap(({ manifest }) => (Array.isArray(manifest.items) ? (manifest.items as (Manifest | null)[]) : [manifest]))
    .flatMap((manifest) => (manifest?.kind === kind ? [manifest] : []));
}
