// One dump stream of sync. It appends what mysqld sends to the replicated log, and sends the acks that commits wait for.

import { ByteBudget } from '../base/byte-budget.ts';
import { PhxError } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import { encodeAck } from '../mysql/protocol/semi-sync.ts';
import { AckPacer, type FlowOptions } from './ack-pacer.ts';
import type { AppendStore, StoreState } from './append-store.ts';
import { AppendWindow } from './append-window.ts';
import { type Batch, type BinlogPosition, DumpReader, PENDING_BYTES_MAX } from './dump-reader.ts';
import { replicaVariables, type SourceConnection } from './source-connection.ts';
import { leaveStandingAcks } from './standing-acks.ts';

/**
 * The heartbeat period requested from mysqld. It limits how long a client waits if its ack was lost with an old
 * connection.
 */
const HEARTBEAT_MS = 250;

/** What a stream tells its owner, for the status and the metrics. */
export type StreamEvents = Readonly<{
  /** The log is in this stream's binlog file, so mysqld may be opened for writes. */
  attached: (appendSeq: number) => void;
  applied: (batch: Batch, now: number) => void;
  repeatedAck: () => void;
  /** A further part of a large event has arrived. The agent counts that as progress. */
  largeEventStep: () => void;
  /** Flow control has changed the delay between two acks. */
  delayChanged: (delayMs: number) => void;
}>;

export type StreamOptions = Readonly<{
  /** The connection that becomes the stream. */
  connection: SourceConnection;
  /** Opens another connection to the same mysqld. */
  logIn: (signal: AbortSignal) => Promise<SourceConnection>;
  serverId: number;
  replicaUuid: string;
  epoch: number;
  /** The stream starts exactly where this state of the log ends. */
  state: StoreState;
  /** The first stream of an epoch may start before the store has settled. It ends if that gives another state. */
  settled: Promise<StoreState>;
  store: AppendStore;
  /** Keeps mysqld from using the number of this binlog file again. Nothing in the file is acknowledged before that. */
  guardFile: (name: string) => Promise<void>;
  flow: FlowOptions | undefined;
  clock: Clock;
  events: StreamEvents;
}>;

/**
 *     mysqld ─► #onPacket ─► DumpReader ─► #append ─► the replicated log ─► #ack ─► AckPacer ─► mysqld
 *
 * An ack lets mysqld confirm every commit up to its position. `#ack` is called in two cases only (invariant I1):
 *
 * 1. In `#append`, when the log has accepted an append: a majority has it on disk, all earlier instances are chosen, and
 *    the epoch was still open.
 * 2. In `#onPacket`, for a heartbeat that arrives when everything before it has been accepted in that way.
 *
 * Flow control may then hold the ack back, but never sends one earlier. The standing acks (standing-acks.ts) confirm
 * nothing by themselves.
 *
 * What has arrived is appended at once, while there is room (append-window.ts, byte-budget.ts). Each append names the
 * number of appends before it, so the log refuses all that follow a lost one. Any error ends the stream.
 */
export class SyncStream {
  readonly reader: DumpReader;
  readonly #options: StreamOptions;
  readonly #connection: SourceConnection;
  /** The binlog file that the log is in; '' if this is the first stream of its epoch. */
  readonly #startFile: string;
  readonly #window = new AppendWindow();
  readonly #budget = new ByteBudget();
  readonly #pacer: AckPacer | null;
  readonly #ended = Promise.withResolvers<never>();
  readonly #firstFile = Promise.withResolvers<string>();
  /** The first append of an epoch waits for this. It is null when nothing has to be waited for. */
  #ready: Promise<unknown> | null = null;
  /** The number of appends that the log has accepted once those in flight are applied. */
  #appendSeq: number;
  /** The last binlog file that `guardFile` has covered. */
  #guardedFile = '';
  #isAttached = false;
  #isPaused = false;
  #willAppend = false;

  constructor(options: StreamOptions) {
    const { connection, epoch, state, flow, clock, events } = options;
    this.#options = options;
    this.#connection = connection;
    this.#startFile = state.file?.epoch === epoch ? state.file.name : '';
    this.#appendSeq = state.appendSeq;
    this.reader = new DumpReader(
      this.#startFile,
      () => clock.now(),
      () => clock.wall(),
      connection.serverUuid,
    );
    const send = (position: BinlogPosition): void => this.#sendAck(position);
    this.#pacer = flow === undefined ? null : new AckPacer({ flow, clock, send, changed: events.delayChanged });
  }

  /** Runs the stream until it fails or `signal` fires. The promise always rejects. */
  run(signal: AbortSignal): Promise<never> {
    const onAbort = (): void => this.#fail(new PhxError('CANCELLED', 'sync detached'));
    signal.addEventListener('abort', onAbort, { once: true });
    this.#connection.onClose((error) => this.#fail(error));
    // The target may have changed since the connection was taken.
    if (signal.aborted) onAbort();
    this.#startDump().catch((error: unknown) => this.#fail(error));
    return this.#ended.promise.finally(() => {
      signal.removeEventListener('abort', onAbort);
      this.#pacer?.close();
    });
  }

  async #startDump(): Promise<void> {
    const { logIn, serverId, replicaUuid, state, clock, events } = this.#options;
    const [stream, file, gtidSet] = [this.#connection, this.#startFile, state.gtidSet.encode()];
    if (file === '') {
      const acks = leaveStandingAcks({ logIn, stream, firstFile: this.#firstFile.promise, gtidSet, clock });
      this.#ready = Promise.all([acks, this.#confirmStart()]);
      this.#ready.catch((error: unknown) => this.#fail(error));
    }
    await stream.query(
      `SET ${replicaVariables('1')}, ` +
        `@source_heartbeat_period=${HEARTBEAT_MS * 1e6}, @master_heartbeat_period=${HEARTBEAT_MS * 1e6}, ` +
        `@replica_uuid='${replicaUuid}', @slave_uuid='${replicaUuid}'`,
    );
    const onPacket = (payload: Buffer): void => this.#onPacket(payload);
    stream.startDump({ serverId, file, gtidSet, onPacket, onLargePacketStep: events.largeEventStep });
    if (file !== '') this.#becomeAttached();
  }

  async #confirmStart(): Promise<void> {
    const { settled, state } = this.#options;
    if ((await settled).appendSeq === state.appendSeq) return;
    throw new PhxError('NOT_SUCCESSOR', 'the log has grown since this stream started');
  }

  #onPacket(payload: Buffer): void {
    const { pendingBytes } = this.reader;
    const idleHeartbeat = this.reader.packet(payload);
    if (idleHeartbeat !== null) {
      this.#ack(idleHeartbeat);
      this.#options.events.repeatedAck();
    }
    if (!this.#isPaused && this.reader.pendingBytes > PENDING_BYTES_MAX) {
      this.#isPaused = true;
      this.#connection.pause();
    }
    if (this.reader.pendingBytes !== pendingBytes) void this.#appendPending();
  }

  async #appendPending(): Promise<void> {
    if (this.#willAppend) return;
    this.#willAppend = true;
    // Yielding here lets all packets of one socket read go into a single append.
    await null;
    this.#willAppend = false;
    const budget = this.#budget.bytesAt(this.#options.clock.now());
    while (this.#connection.alive && this.reader.canTake(this.#window.size, budget)) {
      this.#append(this.reader.take(budget), this.#appendSeq++).catch((error: unknown) => this.#fail(error));
    }
  }

  async #append(batch: Batch, follows: number): Promise<void> {
    const { store, epoch, clock, events } = this.#options;
    if (this.#ready !== null) {
      this.#firstFile.resolve(this.reader.file);
      this.#guard(this.reader.file); // The first commit after a change of master then need not wait for it.
      await this.#ready;
      this.#ready = null;
      if (!this.#connection.alive) return;
    }
    const began = clock.now();
    const { inFlightBytes } = this.reader;
    const result = await store.append(epoch, follows, batch.items);
    if (!this.#connection.alive) return;
    if (!result.accepted) throw new PhxError(result.code ?? 'UNAVAILABLE', `append refused: ${result.reason}`);
    if (!this.#isAttached) this.#becomeAttached();
    const lastCommit = this.reader.applied(batch);
    if (lastCommit !== null) this.#ack(lastCommit);
    const ended = clock.now();
    this.#window.measured(ended - began, result.majorityTripMs);
    this.#budget.measured(inFlightBytes, began, ended, result.roundTripMs);
    events.applied(batch, ended);
    if (this.#isPaused && this.reader.pendingBytes < PENDING_BYTES_MAX / 2) {
      this.#isPaused = false;
      this.#connection.resume();
    }
    if (this.reader.pendingBytes > 0) void this.#appendPending();
  }

  #ack(position: BinlogPosition): void {
    if (this.#pacer === null) this.#sendAck(position);
    else this.#pacer.ack(position);
  }

  /**
   * An ack is sent only on the stream that its transaction came from. mysqld's ack receiver may not notice a new stream
   * until a poll that it began on the old one has ended, which takes up to 1 s (semisync_source_ack_receiver).
   */
  #sendAck({ file, position }: BinlogPosition): void {
    if (!this.#connection.alive) return;
    if (file === this.#guardedFile) this.#connection.sendAck(encodeAck(file, position));
    else this.#guard(file, () => this.#sendAck({ file, position }));
  }

  #guard(file: string, then?: () => void): void {
    this.#options
      .guardFile(file)
      .then(() => {
        this.#guardedFile = file;
        then?.();
      })
      .catch((error: unknown) => this.#fail(error));
  }

  #becomeAttached(): void {
    this.#isAttached = true;
    this.#options.events.attached(this.#appendSeq);
  }

  #fail(error: unknown): void {
    // Destroying the connection calls this again, with a reason that says less.
    this.#ended.reject(error);
    this.#connection.destroy();
  }
}
