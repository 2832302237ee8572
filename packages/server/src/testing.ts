/**
 * Helpers for tests and benchmarks: real etcd servers, the etcd store and the Kubernetes API contract. They also work
 * without Jest.
 * @module
 */
export { EtcdStore } from './etcd/etcd-store.ts';
export { buildMilliseconds, createCertificate, EtcdServer, etcdProgram } from './etcd/testing/etcd-server.ts';
export { openKubernetesApi } from './kube/kubernetes-api.ts';
export { FakeApi } from './kube/testing/fake-api.ts';
export { kubeContract } from './kube/testing/kube-contract.ts';
export { exchangeRawHttp, unreadBodyCases } from './testing/unread-body-cases.ts';
export { findPromtool, Scrapes } from './testing/alert-rules.ts';
export { createEtcdSettings } from './testing/etcd-settings.ts';
