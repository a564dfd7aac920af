/** How the commands that change a cluster's source talk to it. They ask its master, whichever node that is. */

import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import type { NodeAddress, Security } from '../../../base/topology.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type Source, sourceIn } from '../../../mysqld/standby-source.ts';
import type { NodeClients } from '../../../observe/status/node-clients.ts';
import type { AdminClient, Following, View } from '../../../proto/binlogsvr-types.ts';
import {
  ACCEPTED,
  type ClusterClient,
  FAILOVER_MS_MAX,
  isMaster,
  mayElect,
  type Round,
  viewsIn,
} from '../../cluster-client.ts';

const ASK_MS = 2_000;
const CHANGE_MS = 10_000;
const RETRY_MS = 100;

export type StandbyState = Readonly<{
  view: View;
  /** Both are null once the cluster accepts writes. */
  source: Source | null;
  following: Following | null;
  /** The transactions in the cluster's log. */
  logged: GtidSet;
}>;

/** `to` is the source that the cluster is to get. It was chosen in `epoch`, and compared after `lastDefinition`. */
export type DemotionRequest = Readonly<{ to: string; epoch: number; lastDefinition: string }>;

export class StandbyClient implements AsyncDisposable {
  readonly security: Security;
  readonly #cluster: ClusterClient;
  readonly #clients: NodeClients;
  #master = 0;

  private constructor(cluster: ClusterClient, clients: NodeClients) {
    this.security = cluster.source.security;
    this.#cluster = cluster;
    this.#clients = clients;
  }

  static async open(cluster: ClusterClient): Promise<StandbyClient> {
    return new StandbyClient(cluster, await cluster.members(ASK_MS));
  }

  /** Waits for a master while a majority is there to elect one. @throws PhxError NO_MASTER */
  async poll(): Promise<StandbyState> {
    const isDecided = (views: readonly View[]): boolean => views.some(isMaster) || !mayElect(views);
    const view = (await this.#cluster.until(() => this.#views(), isDecided, FAILOVER_MS_MAX, RETRY_MS)).find(isMaster);
    this.#cluster.signal.throwIfAborted();
    if (view === undefined) {
      throw new PhxError('NO_MASTER', 'The cluster has no master.', { hint: '`phxsql status` shows why.' });
    }
    return {
      view,
      source: sourceIn(view),
      following: view.agent?.following ?? null,
      logged: GtidSet.parse(view.gtidSet),
    };
  }

  /** Returns true if the master says that the promotion has begun. It also works after an interruption. */
  async isPromoted(): Promise<boolean> {
    await using cluster = this.#cluster.uninterrupted();
    const views = viewsIn((await cluster.ask(ASK_MS)).replies);
    return views.some((view) => isMaster(view) && sourceIn(view)?.promoting !== false);
  }

  /** Returns the address of the master that `state` comes from. */
  addressOf({ view }: StandbyState): NodeAddress {
    return this.#clients.nodes.find(({ id }) => id === view.node) as NodeAddress;
  }

  clientOf({ view }: StandbyState): AdminClient {
    return this.#clients.get(view.node) as AdminClient;
  }

  get nodes(): readonly NodeAddress[] {
    return this.#clients.nodes;
  }

  /** Returns false if the change was refused or its outcome is unknown. The next look shows what the log holds. */
  async change({ view }: StandbyState, to: string): Promise<boolean> {
    try {
      const change = { from: view.source, to, epoch: view.epoch };
      const outcome = await this.#clients.get(view.node)?.changeSource(change, CHANGE_MS);
      if (outcome?.accepted === true) return true;
    } catch (error) {
      if (!(error instanceof PhxError) || !error.retryable) throw error;
    }
    await delay(this.#cluster.clock, RETRY_MS);
    return false;
  }

  /** Asks for a source from the next master on, or withdraws that with null. Returns why it is not confirmed, or ''. */
  async requestDemotion({ view }: StandbyState, operation: string, asked: DemotionRequest | null): Promise<string> {
    const request = {
      operation,
      demotions: view.sites?.demotions ?? 0,
      to: '',
      epoch: 0,
      lastDefinition: '',
      ...asked,
    };
    try {
      const outcome = await this.#clients.get(view.node)?.demote(request, CHANGE_MS);
      return outcome?.accepted ? '' : outcome?.reason || 'the master does not answer';
    } catch (error) {
      if (!(error instanceof PhxError) || !error.retryable) throw error;
      return error.message;
    }
  }

  /** @throws PhxError TIMEOUT */
  async setWayBack(to: string): Promise<void> {
    const round = async (): Promise<Round> => {
      const state = await this.poll();
      const from = state.view.sites?.wayBack ?? '';
      if (from === to) return ACCEPTED;
      return {
        node: this.addressOf(state),
        call: (node) => node.setSiteRecord({ name: 'wayBack', from, to }, CHANGE_MS),
      };
    };
    const { accepted, reason } = await this.#cluster.propose(round, FAILOVER_MS_MAX);
    if (!accepted)
      throw new PhxError('TIMEOUT', `The cluster did not confirm the change: ${reason}.`, {
        hint: 'Run the command again.',
      });
  }

  /** The last master is asked alone, so that a node that is down does not slow a promotion. */
  async #views(): Promise<readonly View[]> {
    const known = await this.#clients
      .get(this.#master)
      ?.status(this.#clients.timeoutMs)
      .catch(() => undefined);
    if (known !== undefined && isMaster(known.view)) return [known.view];
    const answers = await this.#clients.each((client) => client.status(this.#clients.timeoutMs));
    const views = answers.flatMap((answer) => ('value' in answer ? [answer.value.view] : []));
    this.#master = views.find(isMaster)?.node ?? 0;
    return views;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#clients[Symbol.asyncDispose]();
  }
}

export const notAStandby = (): PhxError =>
  new PhxError('MEMBER_REFUSED', 'Nothing was changed: the cluster is not a standby, and accepts writes.');
