/** Reads and changes etcd's member list. @module */
import { createClient, type EtcdCredentials } from './etcd-member.ts';

/** An entry of etcd's member list. */
export interface ListedMember {
  readonly id: string;
  readonly peerUrl: string;
  readonly isLearner: boolean;
  /** Whether a process has ever run as this member. */
  readonly hasStarted: boolean;
}

/** A connection to one etcd member, through which the member list is read and changed. */
export interface MemberList extends Disposable {
  /**
   * Returns the current members.
   * @throws An error unless a quorum confirms the list.
   */
  read(): Promise<readonly ListedMember[]>;
  remove(id: string): Promise<unknown>;
  addLearner(peerUrl: string): Promise<unknown>;
  /** Gives a learner a vote. etcd refuses until the learner has caught up. */
  promote(id: string): Promise<unknown>;
}

const within = () => ({ deadline: Date.now() + 5000 });

export function openMemberList(endpoint: string, credentials: EtcdCredentials | undefined): MemberList {
  const client = createClient(endpoint, credentials);
  const { cluster } = client;
  return {
    async read() {
      const { members } = await cluster.memberList({ linearizable: true }, within());
      return members.map(({ ID, peerURLs, clientURLs, isLearner }) => ({
        id: ID,
        peerUrl: peerURLs[0] ?? '',
        isLearner,
        // A member publishes its client URLs when it first runs.
        hasStarted: clientURLs.length > 0,
      }));
    },
    remove: (ID) => cluster.memberRemove({ ID }, within()),
    addLearner: (peerUrl) => cluster.memberAdd({ peerURLs: [peerUrl], isLearner: true }, within()),
    promote: (ID) => cluster.memberPromote({ ID }, within()),
    [Symbol.dispose]: () => client.close(),
  };
}
