/**
 * Creates the folder in which the package tests of one run share their build, and removes it when Jest exits.
 * @module
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import refuseWrongRuntime from './refuse-wrong-runtime.js';

export default function preparePackageRun() {
  refuseWrongRuntime();
  const folder = mkdtempSync(join(tmpdir(), 'letterlock-packages-'));
  process.env['LETTERLOCK_PACKAGE_RUN'] = folder;
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
}
