/**
 * How Jest runs the tests of what people install: `make test-package`.
 * Must never be part of the unit tests: it clones the repository, builds everything and asks the registry of npm.
 * @module
 */
import base from './jest.config.js';

/** @type {import('jest').Config} */
const config = {
  ...base,
  roots: ['<rootDir>/e2e/package'],
  globalSetup: '<rootDir>/tools/jest/prepare-package-run.js',
  maxWorkers: 1,
  testTimeout: 600_000,
};

export default config;
