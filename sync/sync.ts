// Sync reads the master's binlog, appends it to the replicated log, and sends the acks that commits wait for.

import { delay, unlessAborted } from '../base/async.ts';
import { PhxError, reasonOf } from '../base/errors.ts';
import type { Clock, Logger } from '../base/ports.ts';
import { encodeAck } from '../mysql/protocol/semi-sync.ts';
import type { SyncStatus } from '../proto/binlogsvr-types.ts';
import { AckPacer, type FlowOptions } from './ack-pacer.ts';
import type { AppendStore, StoreState } from './append-store.ts';
import { AppendWindow } from './append-window.ts';
import type { Batch, BinlogPosition } from './dump-reader.ts';
import { DumpReader, PENDING_BYTES_MAX } from './dump-reader.ts';
import { SyncMeters } from './meters.ts';
import { type ConnectSource, replicaVariables, type SourceConnection } from './source-connection.ts';
import { SpareConnection } from './spare-connection.ts';
import { leaveStandingAcks } from './standing-acks.ts';

/**
 * The heartbeat period requested from mysqld. It limits how long a client waits if its ack was lost with an old
 * connection.
 */
const HEARTBEAT_MS = 250;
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
 * Sync appends what has arrived at once, while its window has room (append-window.ts). Each append names the number of
 * appends before it, so the log refuses all that follow a lost one.
 *
 * A stream is never repaired. After any error sync drops it, asks the store for its state (`settle`), and starts a new
 * stream exactly there, in the binlog file that the log is in. That file must therefore be known. So the first stream
 * of an epoch counts as attached, and mysqld is opened for writes, only once its file is in the log. Before that file
 * is appended, sync leaves its standing acks in mysqld (standing-acks.ts).
 *
 * An ack is sent only on the stream that its transaction came from. mysqld's ack receiver may not notice a new stream
 * until a poll that it began on the old one has ended, which takes up to 1 s (semisync_source_ack_receiver).
 */
export class Sync {
  readonly #options: SyncOptions;
  readonly #spare: SpareConnection;
  readonly meters = new SyncMeters();
  #target: SyncTarget = { epoch: 0, socketPath: '' };
  #stop: AbortController | null = null;
  #running: Promise<void> = Promise.resolve();
  #status: SyncStatus;

  constructor(options: SyncOptions) {
    this.#options = options;
    this.#spare = new SpareConnection(options, () => this.#report({}));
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

  /** Sets the target. The same target again has no effect, and a different one ends the current stream. */
  setTarget(target: SyncTarget): void {
    this.#spare.setTarget(target.socketPath);
    if (target.epoch === this.#target.epoch && target.socketPath === this.#target.socketPath) return;
    this.#target = target;
    this.#stop?.abort();
    if (target.epoch === 0) return;
    const stop = new AbortController();
    this.#stop = stop;
    this.#running = this.#running.then(() => this.#stayAttached(target, stop.signal));
  }

  async close(): Promise<void> {
    this.setTarget({ epoch: 0, socketPath: '' });
    this.#spare.close();
    await this.#running;
  }

  async #stayAttached(target: SyncTarget, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    let lastDroppedAt = Number.NEGATIVE_INFINITY;
    let nextStreamAt = Number.NEGATIVE_INFINITY;
    while (!signal.aborted) {
      try {
        this.#report({ state: 'connecting', epoch: target.epoch, reason: 'waiting for the state of the log' });
        // Without a majority, settle() may wait for an earlier append until the store closes. The store closes only
        // after sync has stopped, so this wait must be abortable.
        const state = await unlessAborted(signal, 'sync detached', this.#options.store.settle(target.epoch));
        this.#report({ state: 'connecting', reason: 'connecting to mysqld' });
        const connection = await this.#spare.take(signal);
        await this.#ship(connection, target, state, signal).finally(() => {
          nextStreamAt = lastDroppedAt + DROPPED_STREAM_MS;
          lastDroppedAt = clock.now();
        });
      } catch (error) {
        if (signal.aborted) break;
        const reason = reasonOf(error);
        this.#options.log.warn('sync stream ended', { epoch: target.epoch, reason });
        this.#report({ state: 'connecting', reason });
      }
      await delay(clock, Math.max(RETRY_MS, nextStreamAt - clock.now()), signal).catch(() => {});
    }
    this.#report({ state: 'detached', epoch: 0, reason: 'not the master' });
  }

  /** Runs one stream from the dump command to its end. The promise always rejects. */
  #ship(connection: SourceConnection, target: SyncTarget, state: StoreState, signal: AbortSignal): Promise<never> {
    const { clock, connect } = this.#options;
    const { epoch, socketPath } = target;
    const now = (): number => clock.now();
    const file = state.file?.epoch === epoch ? state.file.name : '';
    const reader = new DumpReader(file, now, () => clock.wall());
    this.meters.reader = reader;
    /** The number of appends that the log has accepted once those in flight are applied. */
    let { appendSeq } = state;
    let paused = false;
    const { promise, reject } = Promise.withResolvers<never>();
    const fail = (error: unknown): void => {
      // Destroying the connection calls this again, with a reason that says less.
      reject(error);
      connection.destroy();
    };
    const onAbort = (): void => fail(new PhxError('CANCELLED', 'sync detached'));
    signal.addEventListener('abort', onAbort, { once: true });
    connection.onClose(fail);
    // The target may have changed since the spare connection was taken.
    if (signal.aborted) onAbort();

    const gtidSet = state.gtidSet.encode();
    const firstFile = Promise.withResolvers<string>();
    const logIn = (stop: AbortSignal): Promise<SourceConnection> => connect(socketPath, stop);
    let standingAcks =
      file === ''
        ? leaveStandingAcks({ logIn, stream: connection, firstFile: firstFile.promise, gtidSet, clock })
        : null;
    standingAcks?.catch(fail);

    const send = (position: BinlogPosition): void => {
      if (connection.alive) connection.sendAck(encodeAck(position.file, position.position));
    };
    const pacer = this.#pacer(send);
    const ack = (position: BinlogPosition | null): void => {
      if (position === null) return;
      if (pacer === null) send(position);
      else pacer.ack(position);
    };
    const attached = (): void => {
      this.#report({ state: 'attached', reason: '' });
      this.#options.log.info('sync attached', { epoch, appendSeq });
    };
    const window = new AppendWindow();
    const append = async (batch: Batch, follows: number): Promise<void> => {
      if (standingAcks !== null) {
        firstFile.resolve(reader.file);
        await standingAcks;
        standingAcks = null;
        if (!connection.alive) return;
      }
      const began = now();
      const result = await this.#options.store.append(epoch, follows, batch.items);
      if (!connection.alive) return;
      if (!result.accepted) throw new PhxError(result.code ?? 'UNAVAILABLE', `append refused: ${result.reason}`);
      if (this.#status.state !== 'attached') attached();
      ack(reader.applied(batch));
      const ended = now();
      window.measured(ended - began);
      this.meters.appended(batch, ended);
      this.#countAppend(batch.transactions);
      if (paused && reader.pendingBytes < PENDING_BYTES_MAX / 2) {
        paused = false;
        connection.resume();
      }
      void pump();
    };
    let isPumping = false;
    const pump = async (): Promise<void> => {
      if (isPumping) return;
      isPumping = true;
      // Yielding here lets all packets of one socket read go into a single append.
      await null;
      isPumping = false;
      while (connection.alive && reader.canTake(window.size)) append(reader.take(), appendSeq++).catch(fail);
    };

    const begin = async (): Promise<void> => {
      await connection.query(
        `SET ${replicaVariables('1')}, ` +
          `@source_heartbeat_period=${HEARTBEAT_MS * 1e6}, @master_heartbeat_period=${HEARTBEAT_MS * 1e6}, ` +
          `@replica_uuid='${this.#options.replicaUuid}', @slave_uuid='${this.#options.replicaUuid}'`,
      );
      connection.startDump({
        serverId: this.#options.serverId,
        file,
        gtidSet,
        onPacket: (payload) => {
          const { pendingBytes } = reader;
          const repeat = reader.packet(payload);
          if (repeat !== null) {
            ack(repeat);
            this.#report({ repeatedAcks: this.#status.repeatedAcks + 1 });
          }
          if (!paused && reader.pendingBytes > PENDING_BYTES_MAX) {
            paused = true;
            connection.pause();
          }
          if (reader.pendingBytes !== pendingBytes) void pump();
        },
      });
      if (file !== '') attached();
    };
    begin().catch(fail);
    return promise.finally(() => {
      signal.removeEventListener('abort', onAbort);
      pacer?.close();
      if (this.meters.reader === reader) this.meters.reader = null;
    });
  }

  #pacer(send: (position: BinlogPosition) => void): AckPacer | null {
    const { flow, clock, log } = this.#options;
    if (flow === undefined) return null;
    return new AckPacer({
      flow,
      clock,
      send,
      changed: (delayMs) => {
        const before = this.#status.delayMs ?? 0;
        if (before === 0 || delayMs === 0) {
          log.info(delayMs === 0 ? 'acks are no longer delayed' : 'acks are delayed: no candidate keeps up', {
            delayMs,
            candidateLagMs: flow.candidateLagMs(),
          });
        }
        this.#report({ delayMs });
      },
    });
  }

  /** Counts an append that was applied. */
  #countAppend(transactions: number): void {
    const status = { ...this.#status };
    status.appends += 1;
    status.ackedTransactions += transactions;
    status.ackedMs = this.meters.seconds.sum * 1000;
    this.#status = status;
    this.#options.onStatus(status);
  }

  #report(change: Partial<SyncStatus>): void {
    this.#status = { ...this.#status, ...change, spareReady: this.#spare.ready };
    this.#options.onStatus(this.#status);
  }
}
