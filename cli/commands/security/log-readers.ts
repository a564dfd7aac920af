/** Changes the named holds of a running cluster, and disconnects its consumers. */
import { delay } from '../../../base/async.ts';
import { nodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { rpcAddress } from '../../../base/topology.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { ClusterStatus, NodeState } from '../../../node/status/status.ts';
import { StatusCollector, type StatusSource } from '../../../node/status/status-collector.ts';
import { createBinlogsvrClient } from '../../../proto/binlogsvr-client.ts';

const CALL_MS = 5_000;
const POLL_MS = 100;
/** A change is tried for this long, which is enough for a failover. */
const CHANGE_MS = 15_000;
/** How long a command waits for the replicas. One that lags more than this learns of the change later. */
const REPLICAS_MS = 5_000;

export class LogReaders implements AsyncDisposable {
  readonly #source: StatusSource;
  readonly #collector: StatusCollector;

  constructor(source: StatusSource) {
    this.#source = source;
    this.#collector = new StatusCollector(source, systemClock);
  }

  status(): Promise<ClusterStatus> {
    return this.#collector.collect(CALL_MS);
  }

  /** Holds the log from its present end on. */
  hold(name: string): Promise<void> {
    return this.#change(name, false);
  }

  release(name: string): Promise<void> {
    return this.#change(name, true);
  }

  /** Waits briefly until every serving node has executed these transactions, and returns the last status. */
  async whenExecuted(gtids: string): Promise<ClusterStatus> {
    const wanted = GtidSet.parse(gtids);
    const lacks = ({ serving, gtidExecuted }: NodeState): boolean =>
      serving && gtidExecuted !== null && !wanted.isSubsetOf(GtidSet.parse(gtidExecuted));
    const deadline = systemClock.now() + REPLICAS_MS;
    for (;;) {
      const status = await this.status();
      if (!status.nodes.some(lacks) || systemClock.now() >= deadline) return status;
      await delay(systemClock, POLL_MS);
    }
  }

  /** Ends the account's dumps on every node that has any. */
  async disconnect(user: string): Promise<Readonly<{ disconnected: number; unreachable: readonly number[] }>> {
    const { nodes, consumers } = await this.status();
    const unreachable = nodes.filter(({ reachable }) => !reachable).map(({ id }) => id);
    let disconnected = 0;
    for (const node of nodes.filter(({ reachable }) => reachable)) {
      await using client = this.#clientOf(node);
      try {
        disconnected += await client.disconnectConsumer(user, CALL_MS);
      } catch (error) {
        if (!(error instanceof PhxError)) throw error;
        // A node of an older release does not know the call, but it admits no CDC account either.
        if (consumers.some((each) => each.node === node.id && each.user === user)) unreachable.push(node.id);
      }
    }
    return { disconnected, unreachable };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#collector.close();
  }

  /** @throws PhxError MEMBER_REFUSED, TIMEOUT */
  async #change(name: string, release: boolean): Promise<void> {
    const action = `${release ? 'release' : 'create'} the hold ${name}`;
    const deadline = systemClock.now() + CHANGE_MS;
    for (;;) {
      const { nodes, master, gtid, writesStopped } = await this.status();
      const node = nodes.find(({ id }) => id === master);
      let why = writesStopped ?? '';
      if (node !== undefined) {
        await using client = this.#clientOf(node);
        const outcome = await client.holdLog({ name, gtidSet: gtid, release }, CALL_MS).catch((error: unknown) => {
          if (!(error instanceof PhxError) || !error.retryable) throw error;
          return { accepted: false, code: error.code, reason: error.message };
        });
        if (outcome.accepted) return;
        if (outcome.code === 'MEMBER_REFUSED') throw new PhxError(outcome.code, `${action}: ${outcome.reason}`);
        why = outcome.reason;
      }
      if (systemClock.now() >= deadline) {
        throw new PhxError('TIMEOUT', `${action}: ${why}`, {
          hint: `when the cluster has a master, run phxsql account cdc ${release ? 'release' : 'hold'}`,
        });
      }
      await delay(systemClock, POLL_MS);
    }
  }

  #clientOf({ id, rpc }: NodeState): ReturnType<typeof createBinlogsvrClient> {
    return createBinlogsvrClient(rpcAddress({ host: rpc.host, rpc: rpc.port }), this.#source.security, nodeId(id));
  }
}
