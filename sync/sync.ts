// Keeps a dump stream (sync-stream.ts) attached to the master's mysqld, and reports its status.

import { delay, unlessAborted } from '../base/async.ts';
import { reasonOf } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import type { AgentReport, SyncStatus } from '../proto/binlogsvr-types.ts';
import { oversizedRowFault } from '../proto/oversized-row.ts';
import type { FlowOptions } from './ack-pacer.ts';
import type { AppendStore, StoreState } from './append-store.ts';
import { type Batch, OversizedEvent } from './dump-reader.ts';
import { EarlyLogins } from './early-logins.ts';
import { SyncMeters } from './meters.ts';
import type { ConnectSource, SourceConnection } from './source-connection.ts';
import { SpareConnection } from './spare-connection.ts';
import { type StreamEvents, SyncStream } from './sync-stream.ts';

const RETRY_MS = 50;
/**
 * mysqld counts a dropped stream as a replica until its next heartbeat fails and its ack receiver wakes up. It must
 * never count three (standing-acks.ts), so a new stream waits until at most one was dropped within this time.
 */
const DROPPED_STREAM_MS = 1_500;

export type SyncOptions = Readonly<{
  /** The server id that sync uses as a replica. It must differ from that of every mysqld. */
  serverId: number;
  /** Identifies the dump stream to mysqld, so that a new stream replaces a dead one. */
  replicaUuid: string;
  connect: ConnectSource;
  /** The id of the process that sync runs in, for the status. */
  pid: number;
  store: AppendStore;
  /** Keeps mysqld from using the number of this binlog file again. Nothing in the file is acknowledged before that. */
  guardFile: (name: string) => Promise<void>;
  /** Flow control. Without it, acks are never delayed. */
  flow?: FlowOptions;
  clock: Clock;
  log: Logger;
  onStatus: (status: SyncStatus) => void;
}>;

/** The mysqld that the agent wants sync to attach to, and for which epoch. Epoch 0 means that sync should detach. */
export type SyncTarget = Readonly<{ epoch: number; socketPath: string }>;

/**
 * Ships the local master's binlog into the replicated log, acting as the master's only semi-sync replica.
 *
 * Sync is `detached` without a target, `connecting` once it has one, and `attached` when the dump has started. If
 * connecting, the stream or an append fails, it waits 50 ms and connects again.
 *
 * A stream is never repaired. After any error sync drops it, asks the store for its state, and starts a new
 * stream exactly there, in the binlog file that the log is in. That file must therefore be known. So the first stream
 * of an epoch counts as attached, and mysqld is opened for writes, only once its file is in the log. Before that file
 * is appended, sync leaves its standing acks in mysqld (standing-acks.ts).
 */
export class Sync {
  readonly #options: SyncOptions;
  readonly #spare: SpareConnection;
  readonly #earlyLogins: EarlyLogins;
  readonly meters = new SyncMeters();
  #target: SyncTarget = { epoch: 0, socketPath: '' };
  #stop: AbortController | null = null;
  #running: Promise<void> = Promise.resolve();
  #status: SyncStatus;

  constructor(options: SyncOptions) {
    this.#options = options;
    this.#spare = new SpareConnection(options, () => this.#report({}));
    this.#earlyLogins = new EarlyLogins(options.connect);
    this.#status = {
      state: 'detached',
      epoch: 0,
      reason: 'not the master',
      ackedTransactions: 0,
      appends: 0,
      pid: options.pid,
      spareReady: false,
      repeatedAcks: 0,
      delayMs: 0,
    };
  }

  get status(): SyncStatus {
    return this.#status;
  }

  /** Follows the agent's report. `state` is what this node has applied of the log. */
  reported({ attachEpoch, mysqlSocket, role, takesOver = 0 }: AgentReport, state: StoreState): void {
    if (takesOver !== 0) this.#earlyLogins.open(mysqlSocket);
    else if (role === 'master' || (role !== 'promoting' && attachEpoch === 0)) this.#earlyLogins.close();
    // Only a successor is attached as a replica. Its mysqld is read-only, and its log most likely ends at the Transfer.
    const hasHeadStart = role === 'replica' && state.file?.epoch !== attachEpoch;
    this.setTarget({ epoch: attachEpoch, socketPath: mysqlSocket }, hasHeadStart ? state : null);
  }

  /**
   * Sets the target. The same target again has no effect, and a different one ends the current stream. With `expected`,
   * the first stream starts there while the store settles, and appends only if the store confirms that state.
   */
  setTarget(target: SyncTarget, expected: StoreState | null = null): void {
    this.#spare.setTarget(target.socketPath);
    if (target.epoch === this.#target.epoch && target.socketPath === this.#target.socketPath) return;
    this.#target = target;
    this.#stop?.abort();
    if (target.epoch === 0) return;
    const stop = new AbortController();
    this.#stop = stop;
    this.#running = this.#running.then(() => this.#stayAttached(target, stop.signal, expected));
  }

  async close(): Promise<void> {
    this.setTarget({ epoch: 0, socketPath: '' });
    this.#spare.close();
    this.#earlyLogins.close();
    await this.#running;
  }

  async #stayAttached(target: SyncTarget, signal: AbortSignal, expected: StoreState | null): Promise<void> {
    const { clock } = this.#options;
    let lastDroppedAt = Number.NEGATIVE_INFINITY;
    let nextStreamAt = Number.NEGATIVE_INFINITY;
    for (let early = expected; !signal.aborted; early = null) {
      try {
        this.#report({ state: 'connecting', epoch: target.epoch, reason: 'waiting for the state of the log' });
        // Without a majority, this may wait for an earlier append until the store closes. The store closes only
        // after sync has stopped, so this wait must be abortable.
        const settled = unlessAborted(signal, 'sync detached', this.#options.store.awaitOlderAppends(target.epoch));
        settled.catch(() => {}); // A stream that starts early gets the error later.
        const state = early ?? (await settled);
        const continuesEpoch = state.file?.epoch === target.epoch;
        this.#report({ state: 'connecting', reason: 'connecting to mysqld', continuesEpoch });
        const connection = await this.#spare.take(signal);
        await this.#runStream(connection, target, state, settled, signal).finally(() => {
          this.meters.reader = null;
          nextStreamAt = lastDroppedAt + DROPPED_STREAM_MS;
          lastDroppedAt = clock.now();
        });
      } catch (error) {
        if (signal.aborted) break;
        const reason = reasonOf(error);
        this.#options.log.warn('sync stream ended', { epoch: target.epoch, reason });
        this.#report({ state: 'connecting', reason });
        if (error instanceof OversizedEvent) this.#reportOversizedRow(target.epoch, error.connectionId);
      }
      await delay(clock, Math.max(RETRY_MS, nextStreamAt - clock.now()), signal).catch(() => {});
    }
    this.#report({ state: 'detached', epoch: 0, reason: 'not the master', continuesEpoch: false });
  }

  /** Runs one stream from the dump command to its end. The promise always rejects. */
  #runStream(
    connection: SourceConnection,
    target: SyncTarget,
    state: StoreState,
    settled: Promise<StoreState>,
    signal: AbortSignal,
  ): Promise<never> {
    const { serverId, replicaUuid, store, guardFile, flow, clock, log } = this.#options;
    const { epoch, socketPath } = target;
    const events: StreamEvents = {
      attached: (appendSeq) => {
        this.#report({ state: 'attached', reason: '' });
        log.info('sync attached', { epoch, appendSeq });
      },
      applied: (batch, now) => this.#countAppend(batch, now),
      repeatedAck: () => this.#report({ repeatedAcks: this.#status.repeatedAcks + 1 }),
      largeEventStep: () => this.#report({ largeEventSteps: (this.#status.largeEventSteps ?? 0) + 1 }),
      delayChanged: (delayMs) => this.#reportDelay(delayMs),
    };
    const logIn = (stop: AbortSignal): Promise<SourceConnection> => this.#earlyLogins.take(socketPath, stop);
    const stream = new SyncStream({
      connection,
      logIn,
      serverId,
      replicaUuid,
      epoch,
      state,
      settled,
      store,
      guardFile,
      flow,
      clock,
      events,
    });
    this.meters.reader = stream.reader;
    return stream.run(signal);
  }

  #reportOversizedRow(epoch: number, connectionId: number): void {
    if (this.#status.oversizedRow?.epoch === epoch) return;
    this.#report({ oversizedRow: { epoch, connectionId } });
    this.#options.log.event('mysqld', `${oversizedRowFault(this.#status, epoch)}, so this master is given up`);
  }

  #reportDelay(delayMs: number): void {
    const { flow, log } = this.#options;
    if ((this.#status.delayMs ?? 0) === 0 || delayMs === 0) {
      log.info(delayMs === 0 ? 'acks are no longer delayed' : 'acks are delayed: no candidate keeps up', {
        delayMs,
        candidateLagMs: flow?.candidateLagMs(),
      });
    }
    this.#report({ delayMs });
  }

  #countAppend(batch: Batch, now: number): void {
    this.meters.appended(batch, now);
    const status = { ...this.#status };
    status.appends += 1;
    status.ackedTransactions += batch.transactions;
    status.ackedMs = this.meters.seconds.sum * 1000;
    this.#status = status;
    this.#options.onStatus(status);
  }

  #report(change: Partial<SyncStatus>): void {
    this.#status = { ...this.#status, ...change, spareReady: this.#spare.ready };
    this.#options.onStatus(this.#status);
  }
}
