/**
 * Exports the helpers that run a server with fake pods and bindings.
 * @module
 */
export { startBindingService, type BindingService } from './binding-service.ts';
export { createEtcdSettings, type EtcdSettings } from './etcd-settings.ts';
export { createFakeWorkloads } from './fake-workloads.ts';
export { TestAgent } from './test-agent.ts';
