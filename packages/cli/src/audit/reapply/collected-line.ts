/** Finds the audit line inside a line of a pod's log, as kubectl, a container runtime or a collector stores it. @module */

const starts = /\{"(?:act|ckpt)":/;

/**
 * Returns the audit record or checkpoint that a line contains, or undefined if it contains neither. The line may have a
 * prefix, such as a pod's name or a time. It may also be a JSON object with the original line in one of its fields.
 */
export function extractAuditLine(line: string): string | undefined {
  const start = line.search(starts);
  if (start !== -1) return line.slice(start).trimEnd();
  if (!line.startsWith('{') || !/\{\\"(?:act|ckpt)\\":/.test(line)) return undefined;
  try {
    const fields = Object.values(JSON.parse(line) as object) as readonly unknown[];
    const inner = fields.find((field): field is string => typeof field === 'string' && starts.test(field));
    return inner === undefined ? undefined : extractAuditLine(inner);
  } catch {
    return undefined;
  }
}
