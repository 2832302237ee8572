/** Builds the Kubernetes objects of the bundled etcd for tests. @module */
import type { EtcdMemberState } from '../kubernetes/bundled-etcd.ts';

const message = '{"level":"fatal","msg":"discovery failed","error":"error setting up initial cluster: URL scheme"}';
const statuses = {
  ready: { conditions: [{ type: 'Ready', status: 'True' }] },
  empty: { containerStatuses: [{ state: { waiting: {} }, lastState: { terminated: { message } } }] },
  // This member was empty once, has joined since, and is not ready for another reason.
  down: { containerStatuses: [{ state: { running: {} }, lastState: { terminated: { message } } }] },
};

export function buildEtcdObjects(states: readonly EtcdMemberState['state'][]) {
  return {
    statefulsets: [{ metadata: { name: 'letterlock-etcd' }, spec: { replicas: states.length } }],
    pods: states.map((state, at) => ({
      metadata: { name: `letterlock-etcd-${at}` },
      spec: {},
      status: statuses[state],
    })),
  };
}
