// Sends a feed of binlog events to a client, with heartbeats while there is nothing else to send.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Clock } from '../../base/ports.ts';
import { writeTo } from '../../base/system/direct-io.ts';
import { encodeHeartbeat } from '../../mysql/binlog/binlog-event.ts';
import { RUNS_BYTES } from './dump-stream.ts';
import { EventWriter } from './event-writer.ts';
import type { DumpFeed } from './feed.ts';

/** A heartbeat period can be longer than a timer can run. */
const TIMER_MS_MAX = 3_600_000;

export type DumpSenderOptions = Readonly<{
  socket: Socket;
  /** Fires when the client has gone. */
  gone: AbortSignal;
  heartbeat: Readonly<{ periodMs: number; serverId: number; version: 1 | 2 }>;
  /** A heartbeat tells the client that it has everything, so none is sent while this returns false. */
  isCurrent?: (() => boolean) | undefined;
  /** Lets commits run between the pieces of a stream. It is null for the node's own mysqld. */
  takeTurn: (() => Promise<unknown>) | null;
  clock: Clock;
}>;

export class DumpSender {
  readonly writer: EventWriter;
  readonly #options: DumpSenderOptions;
  #sentAt: number;
  #isWaiting = false;
  #cancelTimer: (() => void) | null = null;

  constructor(options: DumpSenderOptions) {
    const { socket, gone, clock } = options;
    this.#options = options;
    this.#sentAt = clock.now();
    this.writer = new EventWriter(
      {
        write: (piece) => (socket.writableCorked > 0 ? socket.write(piece) : writeTo(socket, piece)),
        cork: () => socket.cork(),
        uncork: () => socket.uncork(),
        drained: () => once(socket, 'drain', { signal: gone }),
        isFlushed: () => socket.writable && socket.writableLength === 0,
      },
      1,
    );
  }

  /** The client has been sent all that the feed has. */
  get isAtEnd(): boolean {
    return this.#isWaiting && this.#options.socket.writableLength === 0;
  }

  /** Follows the log until the client has gone or the feed fails. With `stopsAtEnd` it resolves at the log's end. */
  async send(feed: DumpFeed, stopsAtEnd: boolean): Promise<void> {
    const { gone, takeTurn } = this.#options;
    const { writer } = this;
    try {
      for (;;) {
        for await (const events of feed.events()) {
          if (events.length > 0) await writer.pushRuns(events);
          else await this.#flushOrBeat(feed);
          if (takeTurn !== null && (events.length === 0 || writer.takeWritten(RUNS_BYTES))) await takeTurn();
        }
        if (writer.holds) await this.#flushOrBeat(feed);
        if (stopsAtEnd) return;
        this.#isWaiting = true;
        this.#armTimer(feed);
        await feed.wait(gone);
        this.#isWaiting = false;
      }
    } finally {
      this.#cancelTimer?.();
    }
  }

  /** Heartbeats are also due while the log grows with nothing to send, as when a large transaction is incomplete. */
  #flushOrBeat(feed: DumpFeed): Promise<void> | undefined {
    const { clock, socket, heartbeat } = this.#options;
    const { periodMs, serverId, version } = heartbeat;
    const now = clock.now();
    if (!this.writer.holds) {
      if (now - this.#sentAt < periodMs) return;
      const { at } = feed;
      // Heartbeats must not pile up for a client that does not read.
      if (at !== null && !socket.writableNeedDrain && this.#options.isCurrent?.() !== false) {
        this.writer.gather(encodeHeartbeat({ file: at.file, logPos: at.position, serverId, version }));
      }
    }
    this.#sentAt = now;
    return this.writer.flush();
  }

  /** One timer serves many waits. It is not moved when a transaction is sent, so it may find that nothing is due. */
  #armTimer(feed: DumpFeed): void {
    if (this.#cancelTimer !== null) return;
    const { clock, heartbeat } = this.#options;
    // Node's timers may fire a millisecond early.
    const dueInMs = Math.ceil(Math.max(0, this.#sentAt + heartbeat.periodMs - clock.now())) + 1;
    this.#cancelTimer = clock.after(Math.min(dueInMs, TIMER_MS_MAX), () => {
      this.#cancelTimer = null;
      if (!this.#isWaiting) return;
      // It fails only if the client has gone, which also ends the wait.
      this.#flushOrBeat(feed)?.catch(() => {});
      this.#armTimer(feed);
    });
  }
}
