/** How `phxsql promote` and `phxsql follow` talk to a standby cluster. They ask its master, whichever node that is. */

import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import type { NodeAddress, Security } from '../../../base/topology.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type Source, sourceIn } from '../../../mysqld/standby-source.ts';
import { NodeClients } from '../../../node/status/node-clients.ts';
import type { Following, View } from '../../../proto/binlogsvr-types.ts';
import { sourceOf, type Where } from '../../status-source.ts';

const ASK_MS = 2_000;
const CHANGE_MS = 10_000;
const RETRY_MS = 100;
/** A standby's failover includes a restart of mysqld. */
const NO_MASTER_MS_MAX = 60_000;

export type StandbyState = Readonly<{
  view: View;
  /** Both are null once the cluster accepts writes. */
  source: Source | null;
  following: Following | null;
  /** The transactions in the cluster's log. */
  logged: GtidSet;
}>;

export class StandbyClient implements AsyncDisposable {
  readonly security: Security;
  readonly #clients: NodeClients;
  #master = 0;

  private constructor(security: Security, clients: NodeClients) {
    this.security = security;
    this.#clients = clients;
  }

  static async open(where: Where): Promise<StandbyClient> {
    const cluster = sourceOf(where);
    return new StandbyClient(cluster.security, await NodeClients.open(cluster, systemClock, ASK_MS));
  }

  /** Waits for a master while a majority is there to elect one. @throws PhxError NO_MASTER */
  async poll(): Promise<StandbyState> {
    const deadline = systemClock.now() + NO_MASTER_MS_MAX;
    for (;;) {
      const views = await this.#views();
      const view = views.find(isServing);
      this.#master = view?.node ?? 0;
      if (view !== undefined) {
        const following = view.agent?.following ?? null;
        return { view, source: sourceIn(view), following, logged: GtidSet.parse(view.gtidSet) };
      }
      if (!views.some(({ quorum }) => quorum) || systemClock.now() >= deadline) {
        throw new PhxError('NO_MASTER', 'The cluster has no master.', { hint: '`phxsql status` shows why.' });
      }
      await delay(systemClock, RETRY_MS);
    }
  }

  /** Returns the address of the master that `state` comes from. */
  addressOf({ view }: StandbyState): NodeAddress {
    return this.#clients.nodes.find(({ id }) => id === view.node) as NodeAddress;
  }

  /** Returns false if the change was refused or its outcome is unknown. The next look shows what the log holds. */
  async change({ view }: StandbyState, to: string): Promise<boolean> {
    try {
      const outcome = await this.#clients.get(view.node)?.changeSource(view.source ?? '', to, CHANGE_MS);
      if (outcome?.accepted === true) return true;
    } catch (error) {
      if (!(error instanceof PhxError) || !error.retryable) throw error;
    }
    await delay(systemClock, RETRY_MS);
    return false;
  }

  /** The last master is asked alone, so that a node that is down does not slow a promotion. */
  async #views(): Promise<readonly View[]> {
    const known = await this.#clients
      .get(this.#master)
      ?.status(this.#clients.timeoutMs)
      .catch(() => undefined);
    if (known !== undefined && isServing(known.view)) return [known.view];
    const answers = await this.#clients.each((client) => client.status(this.#clients.timeoutMs));
    return answers.flatMap((answer) => ('value' in answer ? [answer.value.view] : []));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#clients[Symbol.asyncDispose]();
  }
}

const isServing = ({ node, master, open, leaseRemainingMs, agent, agentAlive }: View): boolean =>
  open && master === node && leaseRemainingMs > 0 && agentAlive && agent?.servingWrites === true;

export const notAStandby = (): PhxError =>
  new PhxError('MEMBER_REFUSED', 'Nothing was changed: the cluster is not a standby, and accepts writes.');
