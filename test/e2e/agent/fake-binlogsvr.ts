import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { epochOf, instanceId, nodeId } from '../../../base/brands.ts';
import { PhxError } from '../../../base/errors.ts';
import { silentLogger } from '../../../base/ports.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { prefixHoles } from '../../../binlogsvr/api/prefix-holes.ts';
import { memberStatus } from '../../../binlogsvr/core/state/membership.ts';
import type { Applied } from '../../../binlogsvr/core/state/state-types.ts';
import { knowsAllXa } from '../../../binlogsvr/core/state/unresolved-xa.ts';
import type { LogValue } from '../../../binlogsvr/core/state/values.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type {
  AgentReport,
  BinlogsvrClient,
  LeaseReply,
  NodeStatus,
  Outcome,
  TailReply,
  TailTransaction,
  View,
} from '../../../proto/binlogsvr-types.ts';
import { mysqldSource } from '../../../sync/mysqld-source.ts';
import { Sync } from '../../../sync/sync.ts';
import { MemoryLog } from '../../support/fakes/memory-log.ts';
import { EMPTY_VIEW_FIELDS } from '../../support/fakes/view-defaults.ts';

/**
 * A binlogsvr without peers around the agent under test: the production state machine and sync, an in-memory log, and
 * switches for what the rest of a cluster would do.
 */
export class FakeBinlogsvr
  implements Omit<BinlogsvrClient, 'logPosition' | 'lastCommits' | 'drained' | 'sessionStates'>
{
  readonly address = 'fake';
  readonly log = new MemoryLog();
  readonly reports: AgentReport[] = [];
  readonly calls: string[] = [];
  /** If false, every request that needs a majority is refused. */
  quorum = true;
  /** Pretends that this store has not heard of the newest transactions until a barrier. */
  behind = false;
  /** The view names no other member than this node. */
  alone = false;
  takeoverDue = false;
  /** The last report that the agent has sent. */
  lastReport: AgentReport | null = null;
  readonly #sync: Sync;
  readonly #node: number;
  readonly #crcs = new Map<string, number>();
  readonly #listeners = new Set<() => void>();

  constructor(node: number, clusterSecret: string) {
    this.#node = node;
    this.#sync = new Sync({
      guardFile: async () => {},
      serverId: 900_001,
      replicaUuid: '00000000-0000-0000-0000-0000000000aa',
      connect: mysqldSource({ user: INTERNAL_ACCOUNTS.sync, password: internalPassword(clusterSecret, 'sync') }),
      pid: process.pid,
      store: {
        awaitOlderAppends: (epoch) => this.log.awaitOlderAppends(epoch),
        append: async (epoch, follows, items) => {
          const result = await this.log.append(epoch, follows, items);
          this.#changed();
          return result;
        },
      },
      clock: systemClock,
      log: silentLogger,
      onStatus: () => this.#changed(),
    });
    const apply = this.log.apply.bind(this.log);
    this.log.apply = (value: LogValue): Applied => {
      const applied = apply(value);
      for (const { gtid, crc } of applied.transactions) this.#crcs.set(gtid, crc);
      return applied;
    };
  }

  get gtidSet(): string {
    return this.log.state.gtidSet.toString();
  }

  /** Applies a value as if another node had proposed it. */
  say(value: LogValue): Applied {
    const applied = this.log.apply(value);
    this.#changed();
    return applied;
  }

  /** Another node closes the epoch and wins the next one. */
  electOther(node: number): void {
    const { epoch, renewal } = this.log.state;
    this.say({ kind: 'fence', epoch, basedOnRenewal: renewal, by: nodeId(node), release: false });
    const { appliedIndex } = this.log.state;
    this.say({ kind: 'elect', node: nodeId(node), basedOnEpoch: epoch, executedUpTo: appliedIndex });
  }

  fenceByOther(): void {
    const { epoch, renewal } = this.log.state;
    this.say({ kind: 'fence', epoch, basedOnRenewal: renewal, by: nodeId(2), release: false });
  }

  view(): View {
    const { state } = this.log;
    return {
      ...EMPTY_VIEW_FIELDS,
      node: this.#node,
      epoch: state.epoch,
      master: state.master,
      open: state.open,
      renewal: state.renewal,
      appliedIndex: state.appliedIndex,
      chosenIndex: state.appliedIndex,
      appendSeq: state.appendSeq,
      gtidSet: state.gtidSet.toString(),
      baseline: state.baseline !== null,
      voting: true,
      votingReason: '',
      takeoverDue: this.takeoverDue && state.open && state.master !== this.#node,
      takeoverInMs: 0,
      leaseRemainingMs: state.open && state.master === this.#node ? 1000 : 0,
      leader: true,
      agent: this.lastReport,
      agentAlive: true,
      sync: this.#sync.status,
      quorum: this.quorum,
      lagMs: 0,
      needsClone: '',
      members: state.members.filter(({ node }) => !this.alone || node === this.#node).map(memberStatus),
      xa: { prepared: state.xa.prepared, last: state.xa.last, complete: knowsAllXa(state.xa) },
    };
  }

  async baseline(gtidSet: string): Promise<Outcome> {
    return this.#propose('baseline', {
      kind: 'baseline',
      node: nodeId(this.#node),
      gtidSet,
      members: [
        { node: nodeId(this.#node), storeId: 'store' },
        { node: nodeId(2), storeId: 'other' },
      ],
    });
  }

  async campaign(gtidExecuted: string, basedOnEpoch: number): Promise<Outcome> {
    const { state } = this.log;
    if (!GtidSet.parse(gtidExecuted).equals(state.gtidSet)) return this.#refused('NOT_EXECUTED');
    const value = { kind: 'elect', node: nodeId(this.#node), basedOnEpoch: epochOf(basedOnEpoch) } as const;
    return this.#propose('campaign', { ...value, executedUpTo: state.appliedIndex });
  }

  async renew(epoch: number): Promise<Outcome> {
    return this.#propose('renew', { kind: 'renew', epoch: epochOf(epoch), renewal: this.log.state.renewal + 1 });
  }

  async fence(epoch: number, release: boolean): Promise<Outcome> {
    const by = nodeId(this.#node);
    const { renewal } = this.log.state;
    const what = release ? 'release' : 'fence';
    return this.#propose(what, { kind: 'fence', epoch: epochOf(epoch), basedOnRenewal: renewal, by, release });
  }

  async transfer(epoch: number, to: number): Promise<Outcome> {
    const executedUpTo = this.log.state.lastTransactionIndex;
    return this.#propose('transfer', { kind: 'transfer', epoch: epochOf(epoch), to: nodeId(to), executedUpTo });
  }

  async barrier(): Promise<View> {
    this.calls.push('barrier');
    this.#needQuorum();
    this.behind = false;
    return this.view();
  }

  async compareTail(transactions: Iterable<TailTransaction>): Promise<TailReply> {
    this.calls.push('compareTail');
    let matching = 0;
    const { appliedIndex } = this.log.state;
    for (const { gtid, crc, replicated } of transactions) {
      if (this.behind) return { matching, reason: 'pretends to be behind', appliedIndex: 0 };
      if (replicated ? !this.#crcs.has(gtid) : this.#crcs.get(gtid) !== crc)
        return { matching, reason: this.#crcs.has(gtid) ? 'other checksum' : '', appliedIndex };
      matching += 1;
    }
    return { matching, reason: '', appliedIndex };
  }

  async prefixHoles(gtidExecuted: string): Promise<string> {
    return (await prefixHoles(this.log, GtidSet.parse(gtidExecuted))).toString();
  }

  async report(report: AgentReport): Promise<View> {
    this.lastReport = report;
    this.reports.push(report);
    this.#sync.setTarget({ epoch: report.attachEpoch, socketPath: report.mysqlSocket });
    return this.view();
  }

  signOfLife(_: string, wantsReport: () => void): void {
    wantsReport();
  }

  async *subscribe(signal: AbortSignal): AsyncIterable<View> {
    while (!signal.aborted) {
      yield this.view();
      await new Promise<void>((resolve) => {
        const done = (): void => {
          clearTimeout(timer);
          this.#listeners.delete(done);
          signal.removeEventListener('abort', done);
          resolve();
        };
        const timer = setTimeout(done, 500);
        this.#listeners.add(done);
        signal.addEventListener('abort', done);
      });
    }
  }

  async lease(): Promise<LeaseReply> {
    return { node: this.#node, epoch: this.log.state.epoch, remainingMs: 1000 };
  }

  status(): Promise<NodeStatus> {
    return Promise.reject(new PhxError('UNAVAILABLE', 'no status here'));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#sync.close();
  }

  #needQuorum(): void {
    if (!this.quorum) throw new PhxError('NO_QUORUM', 'ask a majority: nobody else is there');
  }

  #propose(call: string, value: LogValue): Outcome {
    this.calls.push(call);
    this.#needQuorum();
    const applied = this.say(value);
    if (!applied.accepted) return this.#refused(applied.code ?? 'WRONG_EPOCH', applied.reason);
    return { ...this.#refused(''), accepted: true, instance: applied.instance };
  }

  #refused(code: string, reason = code): Outcome {
    const { epoch, appendSeq } = this.log.state;
    return { accepted: false, code, reason, instance: instanceId(0), epoch, appendSeq };
  }

  #changed(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}
