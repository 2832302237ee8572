/**
 * Derives the default limit on agents from the memory that the server may use. docs/how-to/operations.md explains the
 * figures.
 * @module
 */

/** The memory that is set aside for the server itself, its caches and its request buffers. */
const reservedBytes = 256 * 1024 * 1024;
/** The memory for an agent's connection, and for its share of the pods that every replica caches. */
const bytesPerAgent = 256 * 1024;
/** The fixed limit of earlier releases. An upgrade must not refuse agents that were served before. */
const minDefault = 2048;
/** One thread serves all agents, so beyond this number another replica helps more than additional memory. */
const maxDefault = 16_384;

export function computeDefaultMaxAgents(memoryBytes: number): number {
  return Math.min(Math.max(Math.floor((memoryBytes - reservedBytes) / bytesPerAgent), minDefault), maxDefault);
}
