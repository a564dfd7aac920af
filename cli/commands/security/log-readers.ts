/** Changes the named holds of a running cluster, and disconnects its consumers. */
import { PhxError } from '../../../base/errors.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { WAY_BACK_HOLD } from '../../../mysqld/standby-source.ts';
import type { ClusterStatus, NodeState } from '../../../observe/status/status.ts';
import { type ClusterClient, notYet, type Round } from '../../cluster-client.ts';

const CALL_MS = 5_000;
const POLL_MS = 100;
/** A change is tried for this long, which is enough for a failover. */
const CHANGE_MS = 15_000;
/** How long a command waits for the replicas. One that lags more than this learns of the change later. */
const REPLICAS_MS = 5_000;
const CDC_COMMANDS = ['account cdc hold', 'account cdc release'];
const WAY_BACK_COMMANDS = ['way-back resume', 'way-back end'];

export class LogReaders {
  readonly #cluster: ClusterClient;

  constructor(cluster: ClusterClient) {
    this.#cluster = cluster;
  }

  status(): Promise<ClusterStatus> {
    return this.#cluster.status(CALL_MS);
  }

  /** Holds the log for a reader that has these GTIDs, or else from its present end on. */
  hold(name: string, has?: string): Promise<void> {
    return this.#change(name, false, has);
  }

  release(name: string): Promise<void> {
    return this.#change(name, true);
  }

  /** Waits briefly until every serving node has executed these transactions, and returns the last status. */
  whenExecuted(gtids: string): Promise<ClusterStatus> {
    const wanted = GtidSet.parse(gtids);
    const lacks = ({ serving, gtidExecuted }: NodeState): boolean =>
      serving && gtidExecuted !== null && !wanted.isSubsetOf(GtidSet.parse(gtidExecuted));
    return this.#cluster.until(
      () => this.status(),
      ({ nodes }) => !nodes.some(lacks),
      REPLICAS_MS,
      POLL_MS,
    );
  }

  /** Ends the account's dumps on every node that has any. */
  async disconnect(user: string): Promise<Readonly<{ disconnected: number; unreachable: readonly number[] }>> {
    const { nodes, consumers } = await this.status();
    const unreachable = nodes.filter(({ reachable }) => !reachable).map(({ id }) => id);
    let disconnected = 0;
    for (const node of nodes.filter(({ reachable }) => reachable)) {
      await using client = this.#cluster.node(node);
      try {
        disconnected += (await client.disconnectConsumer({ user }, CALL_MS)).dumps;
      } catch (error) {
        if (!(error instanceof PhxError)) throw error;
        if (consumers.some((each) => each.node === node.id && each.user === user)) unreachable.push(node.id);
      }
    }
    return { disconnected, unreachable };
  }

  /** @throws PhxError MEMBER_REFUSED, TIMEOUT */
  async #change(name: string, release: boolean, has?: string): Promise<void> {
    const action = `${release ? 'release' : 'create'} the hold ${name}`;
    const round = async (): Promise<Round> => {
      const { nodes, master, gtid, writesStopped } = await this.status();
      const node = nodes.find(({ id }) => id === master);
      if (node === undefined) return notYet(writesStopped ?? '');
      return { node, call: (client) => client.holdLog({ name, gtidSet: has ?? gtid, release }, CALL_MS) };
    };
    const { accepted, isRefused, reason } = await this.#cluster.propose(round, CHANGE_MS, POLL_MS);
    if (accepted) return;
    if (isRefused) throw new PhxError('MEMBER_REFUSED', `${action}: ${reason}`);
    const [holds, releases] = name === WAY_BACK_HOLD ? WAY_BACK_COMMANDS : CDC_COMMANDS;
    const command = release ? releases : holds;
    throw new PhxError('TIMEOUT', `${action}: ${reason}`, {
      hint: `when the cluster has a master, run phxsql ${command}`,
    });
  }
}
