// A small stand-in for the agent, sync and mysqld of a node, used by the world that tests only the log.

import { crc32 } from 'node:zlib';
import { delay } from '../../base/async.ts';
import { epochOf, type InstanceId } from '../../base/brands.ts';
import { PhxError } from '../../base/errors.ts';
import type { Prng } from '../../base/prng.ts';
import type { LeaseTimes } from '../../base/topology.ts';
import type { ReplicatedLog } from '../../binlogsvr/core/replicated-log.ts';
import { apply, initialState } from '../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../binlogsvr/core/state/state-types.ts';
import { asBuffer } from '../../mysql/byte-reader.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { AgentReport, View } from '../../proto/binlogsvr-types.ts';
import { replicaReport } from '../support/fakes/agent-report.ts';
import { type Check, checkOf } from './checkers/check.ts';
import type { History } from './checkers/history.ts';
import type { Writes } from './checkers/log.ts';
import type { Kernel } from './machine/kernel.ts';
import type { SimProcess } from './machine/process.ts';
import type { Server, SimBinlogsvrClient } from './machine/rpc.ts';
import { ScriptedSync } from './scripted-sync.ts';
import type { Tally } from './tally.ts';

const checkKept: Check = checkOf('kept');
const KEYS = 3;
const SESSIONS = 6;
const READ_BYTES = 64 * 1024;
const CALL_MS = 1500;
const REPORT_MS = 300;
const DRAIN_MS = 400;

const REPORT = replicaReport();

/** Parses the events of a scripted transaction, which are the text `key=value`. */
function writeIn(events: Uint8Array): Readonly<{ key: string; value: string }> {
  const text = asBuffer(events).toString();
  const at = text.indexOf('=');
  return { key: text.slice(0, at), value: text.slice(at + 1) };
}

export function decodeScripted(events: Uint8Array): Writes {
  const { key, value } = writeIn(events);
  return { [key]: value };
}

/** The data of the stand-in mysqld. It survives the death of the scripted master's process. */
export class ScriptedData {
  readonly values = new Map<string, string>();
  readonly executed = new Set<string>();
  /** `executed` as a GtidSet, without the GTIDs in `#later`. It is rarely needed, so it is updated on demand. */
  #set: GtidSet = GtidSet.EMPTY;
  #later: string[] = [];
  /** The state up to which the log has been read. */
  walk: ReplicatedState = initialState();

  get set(): GtidSet {
    for (const gtid of this.#later) this.#set = this.#set.add(gtid);
    this.#later = [];
    return this.#set;
  }

  empty(): void {
    this.values.clear();
    this.executed.clear();
    this.#set = GtidSet.EMPTY;
    this.#later = [];
    this.walk = initialState();
  }

  /** Replaces this data with a copy of another node's, as a clone does. */
  copy({ values, executed, set, walk }: ScriptedData): void {
    this.empty();
    for (const [key, value] of values) this.values.set(key, value);
    for (const gtid of executed) this.executed.add(gtid);
    this.#set = set;
    this.walk = walk;
  }

  execute(gtid: string, key: string, value: string): void {
    if (this.executed.has(gtid)) return;
    this.executed.add(gtid);
    this.#later.push(gtid);
    this.values.set(key, value);
  }
}

export type MasterOptions = Readonly<{
  kernel: Kernel;
  node: number;
  process: SimProcess;
  client: SimBinlogsvrClient;
  server: () => Server | null;
  data: ScriptedData;
  history: History;
  lease: LeaseTimes;
  random: Prng;
  tally: Tally;
  /** Returns a number that is unique in the world, for GTIDs and values. */
  unique: () => number;
  /** The mean time in ms between client writes, between client reads, and between polls of the log. */
  pace: Readonly<{ writeMs: number; readMs: number; executeMs: number }>;
  /** If true, it reports its progress to its binlogsvr, as an agent does. */
  reports: boolean;
  /** Returns the data of the other nodes. */
  others: () => readonly ScriptedData[];
  /** Tells whether it is legitimate that transactions this node lacks have been purged. */
  mayLack: () => boolean;
}>;

/**
 * Replaces agent, sync and mysqld in the world that tests only the log. It executes the log, campaigns when there is no
 * master, and renews the lease and appends while it is master. It also plays the clients and the proxy of its node.
 */
export class ScriptedMaster {
  readonly #o: MasterOptions;
  #view: View | null = null;
  /** The epoch of which it is master, or 0. */
  #epoch = 0;
  /** The last epoch from which it stepped down. */
  #left = 0;
  /** True while a switchover keeps clients out. */
  #closed = false;
  #sync: ScriptedSync | null = null;
  /** The epoch that this process agreed to take over from. If the switchover succeeds, it is master of the next one. */
  #agreed = 0;
  /** The last switchover order, and the reason if it was undone. */
  #lastSwitchover = { id: 0, undone: '' };
  #tenureUuid = '';
  #gno = 0;

  constructor(options: MasterOptions) {
    this.#o = options;
  }

  /** Starts the loops, which run until the process dies. */
  run(): void {
    void this.#watch();
    void this.#decide();
    void this.#execute();
    void this.#read();
    if (this.#o.reports) void this.#report();
  }

  async #watch(): Promise<void> {
    const { client, process } = this.#o;
    for (;;) {
      try {
        for await (const view of client.subscribe(new AbortController().signal)) {
          this.#view = view;
          const asked = view.membership?.takesOver ?? 0;
          if (asked === 0 || asked === this.#agreed || this.#epoch !== 0 || !this.#isElectable(view)) continue;
          this.#agreed = asked;
          void this.#tell();
        }
      } catch {
        this.#view = null;
      }
      await delay(process.clock, 20);
    }
  }

  async #decide(): Promise<void> {
    const { process, client, node, data, random, tally } = this.#o;
    for (;;) {
      await delay(process.clock, 20 + random.below(20));
      const view = this.#view;
      if (view === null || !view.voting) continue;
      try {
        if (this.#epoch !== 0) {
          const { handOverTo: to = 0, handOverId: id = 0 } = view.membership ?? {};
          if (view.epoch > this.#epoch || (view.epoch === this.#epoch && !view.open)) this.#stepDown('the view');
          else if (to !== 0 && id !== this.#lastSwitchover.id) await this.#switchOver(id, to);
        } else if (!view.baseline) {
          await delay(process.clock, node * 40);
          if (this.#view?.baseline === false) await client.baseline('', CALL_MS);
        } else if (view.open && view.master === node && this.#takesOver(view)) {
          tally.add('mastership taken over');
          this.#becomeMaster(view.epoch);
        } else if (view.open && view.master === node) {
          await client.fence(view.epoch, true, CALL_MS);
        } else if (view.open && view.takeoverDue) {
          await client.fence(view.epoch, false, CALL_MS);
        } else if (!view.open && this.#mayCampaign(view)) {
          await delay(process.clock, random.below(60));
          const outcome = await client.campaign(data.set.toString(), view.epoch, CALL_MS);
          if (outcome.accepted && outcome.epoch === view.epoch + 1) this.#becomeMaster(outcome.epoch);
        }
      } catch (error) {
        if (!(error instanceof PhxError)) throw error;
        await delay(process.clock, 30);
      }
    }
  }

  /**
   * Follows the agent's steps: close, wait for writes in flight, and transfer. If the transfer is refused, it reopens.
   * If the outcome is unknown, it releases the epoch.
   */
  async #switchOver(id: number, to: number): Promise<void> {
    const { client, tally, process } = this.#o;
    const epoch = this.#epoch;
    this.#lastSwitchover = { id, undone: '' };
    this.#closed = true;
    const until = process.clock.now() + DRAIN_MS;
    while (this.#writing && process.clock.now() < until) await delay(process.clock, 5);
    try {
      const refusal = this.#writing ? 'a write is under way' : await this.#transfer(epoch, to);
      if (refusal === '') {
        tally.add('mastership handed over');
        this.#stepDown(`handed over to node ${to}`);
        return;
      }
      this.#lastSwitchover = { id, undone: refusal };
      this.#closed = false;
      await this.#tell();
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      this.#stepDown(`gives back what it may have handed over: ${error.message}`);
      await client.fence(epoch, true, CALL_MS);
    }
  }

  /** Returns '' if the transfer was accepted, and the reason otherwise. */
  async #transfer(epoch: number, to: number): Promise<string> {
    const { accepted, reason } = await this.#o.client.transfer(epoch, to, CALL_MS);
    return accepted ? '' : reason;
  }

  /**
   * Tells whether the log gave it the epoch that it agreed to take over, and it has executed everything. It never
   * resumes an epoch after stepping down, because its earlier proposals may still be chosen.
   */
  #takesOver(view: View): boolean {
    return (
      view.epoch > this.#left &&
      this.#agreed !== 0 &&
      this.#agreed === view.epoch - 1 &&
      this.#o.data.set.toString() === view.gtidSet
    );
  }

  #isElectable({ membership }: View): boolean {
    const { standRefusal = '', standInMs = 0 } = membership ?? {};
    return standRefusal === '' && standInMs <= 0;
  }

  /** Sometimes it campaigns without having executed everything, which the log must refuse. */
  #mayCampaign(view: View): boolean {
    if (!this.#isElectable(view)) return false;
    return this.#o.random.chance(1, 20) || this.#o.data.set.toString() === view.gtidSet;
  }

  #becomeMaster(epoch: number): void {
    const { kernel, node, data, history, unique, tally, process } = this.#o;
    kernel.trace(process.name, () => `is master of epoch ${epoch}`);
    tally.add('mastership');
    history.opens(`node ${node}`, epoch, data.executed);
    this.#epoch = epoch;
    this.#closed = false;
    this.#tenureUuid = `00000000-0000-0000-0000-${unique().toString(16).padStart(12, '0')}`;
    this.#gno = 0;
    void this.#renew(epoch);
    void this.#write(epoch);
  }

  #stepDown(why: string): void {
    const { kernel, process } = this.#o;
    kernel.trace(process.name, () => `is master of epoch ${this.#epoch} no more: ${why}`);
    this.#left = this.#epoch;
    this.#epoch = 0;
  }

  async #renew(epoch: number): Promise<void> {
    const { client, process, lease } = this.#o;
    while (this.#epoch === epoch) {
      await delay(process.clock, lease.renewMs);
      if (this.#epoch !== epoch) return;
      try {
        const outcome = await client.renew(epoch, lease.leaseMs);
        if (outcome.code === 'WRONG_EPOCH' && this.#epoch === epoch) this.#stepDown('renewal refused');
      } catch (error) {
        if (!(error instanceof PhxError)) throw error;
      }
    }
  }

  /** Plays clients that commit without waiting for each other. */
  async #write(epoch: number): Promise<void> {
    const { kernel, node, server, process, history, random, unique, tally, pace } = this.#o;
    const sync = new ScriptedSync({ process, server, tally, epoch, isMaster: () => this.#epoch === epoch });
    this.#sync = sync;
    if (random.chance(1, 4)) void this.#zombie(epoch);
    for (;;) {
      await delay(process.clock, random.below(2 * pace.writeMs));
      if (this.#epoch !== epoch) return;
      if (this.#closed || sync.waiting >= SESSIONS) continue;
      this.#gno += 1;
      const gtid = `${this.#tenureUuid}:${this.#gno}`;
      const key = `k${random.below(KEYS)}`;
      const value = `v${unique()}`;
      history.invoke({ key, value, by: `node ${node}` }, kernel.now);
      sync.submit(gtid, Buffer.from(`${key}=${value}`), () => this.#committed(gtid, key, value));
    }
  }

  get #writing(): boolean {
    return (this.#sync?.waiting ?? 0) > 0;
  }

  /** Appends at the right position but with the previous epoch, like a former master. The log must refuse that. */
  async #zombie(epoch: number): Promise<void> {
    const { client, server, unique } = this.#o;
    const state = server()?.services.replicatedLog.state;
    if (state === undefined || epoch < 2) return;
    const events = Buffer.from(`kz=nobody's ${unique()}`);
    const gtid = `00000000-0000-0000-0000-${unique().toString(16).padStart(12, '0')}:1`;
    const items = [{ kind: 'part', gtid, first: true, last: true, crc: crc32(events), events } as const];
    try {
      await client.propose({ kind: 'append', epoch: epochOf(epoch - 1), follows: state.appendSeq, items }, CALL_MS);
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
    }
  }

  /** Commits in the engine and then acknowledges to the client. */
  #committed(gtid: string, key: string, value: string): void {
    const { kernel, data, history, tally } = this.#o;
    data.execute(gtid, key, value);
    history.ack(value, kernel.now);
    tally.add('write acknowledged');
  }

  /** Plays the replica's applier, which reads the log of the local binlogsvr at its own pace. */
  async #execute(): Promise<void> {
    const { process, server, data, pace, random, kernel } = this.#o;
    for (;;) {
      await delay(process.clock, random.below(2 * pace.executeMs));
      const replicatedLog = server()?.services.replicatedLog;
      if (replicatedLog === undefined) continue;
      const from = (data.walk.appliedIndex + 1) as InstanceId;
      let entries: Awaited<ReturnType<typeof replicatedLog.readLog>>;
      try {
        entries = await this.#within(() => replicatedLog.readLog(from, READ_BYTES));
      } catch (error) {
        if (!(error instanceof PhxError)) throw error;
        if (error.code === 'PURGED') await this.#reposition(replicatedLog);
        continue;
      }
      for (const { instance, value } of entries) {
        const { state, applied } = apply(data.walk, instance, value);
        data.walk = state;
        if (!applied.accepted || value.kind !== 'append') continue;
        for (const item of value.items) {
          if (item.kind !== 'part') continue;
          const write = writeIn(item.events);
          data.execute(item.gtid, write.key, write.value);
        }
      }
      if (entries.length > 0 && this.#agreed !== 0) void this.#tell();
      if (entries.length > 0) kernel.trace(process.name, () => `executed up to ${data.walk.appliedIndex}`);
    }
  }

  /** Waits for a response from binlogsvr with a timeout, so that the caller can retry after binlogsvr restarts. */
  #within<T>(answer: () => Promise<T>): Promise<T> {
    const { process } = this.#o;
    return new Promise<T>((resolve, reject) => {
      const cancel = process.clock.after(500, () => reject(new PhxError('TIMEOUT', 'read the log')));
      const settle = (act: () => void): void => {
        cancel();
        act();
      };
      // The response goes to this process only. If it has died, it must not change its successor's data.
      answer().then(
        (found) => process.deliver(() => settle(() => resolve(found))),
        (error: unknown) => process.deliver(() => settle(() => reject(error))),
      );
    });
  }

  /** Handles a purged read position. It continues from its executed GTIDs if it can, and otherwise clones a node. */
  async #reposition(replicatedLog: ReplicatedLog): Promise<void> {
    const { data, process, random, others, mayLack, node, tally } = this.#o;
    try {
      const { state } = await this.#within(() => replicatedLog.sampleFor(data.set));
      data.walk = state;
      return;
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
      if (error.code !== 'PURGED') return;
      checkKept(mayLack(), () => `node ${node} still needs what was purged: ${error.message}`);
    }
    await process.io('clone', 20 + random.below(200), () => {
      const [donor] = [...others()].sort((a, b) => b.walk.appliedIndex - a.walk.appliedIndex);
      if (donor === undefined || donor.walk.appliedIndex <= data.walk.appliedIndex) return;
      tally.add('cloned');
      data.copy(donor);
    });
  }

  async #report(): Promise<void> {
    for (;;) {
      await delay(this.#o.process.clock, REPORT_MS);
      await this.#tell();
    }
  }

  /** Sends the report that an agent would send now. */
  async #tell(): Promise<void> {
    const { client, data } = this.#o;
    const epoch = this.#epoch;
    const { id, undone } = this.#lastSwitchover;
    const report: AgentReport = {
      ...REPORT,
      role: epoch === 0 ? 'replica' : 'master',
      epoch,
      gtidExecuted: data.set.toString(),
      takesOver: this.#agreed,
      undoneId: undone === '' ? 0 : id,
      undoneReason: undone,
    };
    try {
      await client.report(report, CALL_MS);
    } catch (error) {
      if (!(error instanceof PhxError)) throw error;
    }
  }

  /** Plays a client on this node's read-write port. The lease is checked after the response has arrived (I5). */
  async #read(): Promise<void> {
    const { kernel, client, process, history, random, data, node, pace, tally } = this.#o;
    for (;;) {
      await delay(process.clock, random.below(2 * pace.readMs));
      const epoch = this.#epoch;
      if (epoch === 0 || this.#closed) continue;
      const key = `k${random.below(KEYS)}`;
      const invokedAt = kernel.now;
      await process.io('read a row', random.below(3), () => {});
      const value = data.values.get(key) ?? null;
      await process.io('send it', random.below(3), () => {});
      try {
        const lease = await client.lease(CALL_MS);
        if (lease.epoch !== epoch || lease.remainingMs <= 0 || this.#epoch !== epoch || this.#closed) continue;
      } catch (error) {
        if (!(error instanceof PhxError)) throw error;
        continue;
      }
      history.read({ key, value, invokedAt, returnedAt: kernel.now, by: `node ${node}` });
      tally.add('read answered');
    }
  }
}
