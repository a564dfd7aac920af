import type { Clock } from '../../base/ports.ts';
import { encodeLoginTimeOut, encodeRefusal, encodeSessionOver } from '../client-error.ts';
import type { LeaseGuard } from '../routing/lease-guard.ts';
import type { ReadConfirmer, ReadHolder } from '../routing/read-confirmer.ts';
import { HeldReads } from './held-reads.ts';
import { PacketTracker } from './packet-tracker.ts';
import { staged } from './staging.ts';
import type { Wire, WireOwner } from './wire.ts';

/**
 * Within TLS a login that succeeds, and is followed by nothing, looks like one that takes long. By then it counts as over, so that a pool of
 * a hundred sessions is there again soon after a failover.
 */
const OPAQUE_LOGIN_MS = 1_500;
/** How long a server may go on answering a client that has closed its side; one that is gone altogether looks the same. */
const HALF_CLOSED_MS = 60_000;

export type SpliceOptions = Readonly<{
  client: Wire;
  server: Wire;
  /** What the client had sent already. */
  early: readonly Buffer[];
  node: number;
  /** Of a session with a master: what the server says may be sent on only under it (I5). */
  lease: Readonly<{ guard: LeaseGuard; confirmer: ReadConfirmer | null; epoch: number }> | null;
  readBuffer: Buffer;
  clock: Clock;
  handshakeMs: number;
  /** The server has let the client in, or would have closed by now. Once. */
  loggedIn: () => void;
  /** The client is gone. */
  over: () => void;
  /** No more comes from the server, and the client's wire has all there was; `last` is to follow. */
  ended: (last: Buffer | null) => void;
  cut: (reason: string, farewell: Buffer | null) => void;
}>;

/**
 * Two wires and the bytes between them. While one side does not take what it gets, the other one is not read: at most one chunk
 * each way is ours. Only packet headers of the server are looked at (packet-tracker.ts).
 *
 *   server ──read──► lease guard ──► [held until a majority confirms] ──► tracker ──► client
 *   client ──read──► tracker ──► server
 */
export class Splice implements WireOwner, ReadHolder {
  readonly #options: SpliceOptions;
  readonly #client: Wire;
  readonly #server: Wire;
  readonly #tracker = new PacketTracker();
  readonly #held: HeldReads | null;
  #serverOver = false;
  #letIn = false;
  #cancelLogin: () => void;
  #cancelHalfClosed: () => void = () => {};
  #cancelOpaque: (() => void) | null = null;

  constructor(options: SpliceOptions) {
    const { client, server, clock, handshakeMs, lease } = options;
    this.#options = options;
    this.#client = client;
    this.#server = server;
    this.#held = lease === null || lease.confirmer === null ? null : new HeldReads();
    this.#cancelLogin = clock.after(handshakeMs, () => this.#afterHandshakeMs());
    client.owner = this;
    server.owner = this;
    for (const bytes of options.early) this.#toServer(bytes);
    if (!server.queued) client.resume();
  }

  onBytes(wire: Wire, length: number): void {
    // Copied: where the kernel takes only some of it, the rest waits until after the next read into the buffer.
    const bytes = staged(this.#options.readBuffer, length);
    if (wire === this.#server) this.#fromServer(bytes);
    else this.#toServer(bytes);
  }

  onReadEnd(wire: Wire, reason: string): void {
    if (wire === this.#server) {
      this.#serverOver = true;
      if (this.#held === null || this.#held.empty) this.#serverEnded();
    } else if (reason !== '') {
      this.#options.over();
    } else {
      // Half-closed: what it asked before is still answered.
      this.#server.end();
      this.#cancelHalfClosed = this.#options.clock.after(HALF_CLOSED_MS, this.#options.over);
    }
  }

  onDrained(wire: Wire): void {
    if (wire === this.#server) this.#client.resume();
    else if (this.#held?.full !== true) this.#server.resume();
  }

  #toServer(bytes: Buffer): void {
    this.#tracker.fromClient(bytes);
    // A server that takes nothing any more may have said why: what it sent is read to its end, what the client sends is dropped.
    if (this.#server.write(bytes) === 'queued') this.#client.pause(); // until onDrained
  }

  #fromServer(bytes: Buffer): void {
    const { lease, node } = this.#options;
    if (lease !== null) {
      // I5: the clock is looked at after the bytes were read from the master's socket, for each chunk.
      if (!lease.guard.mayForward(lease.epoch)) {
        this.#cut(`the lease of node ${node} (epoch ${lease.epoch}) is not confirmed`);
        return;
      }
      if (this.#held !== null && lease.confirmer !== null) {
        this.#held.add(lease.confirmer.hold(this), Buffer.from(bytes));
        if (this.#held.full) this.#server.pause(); // until confirmed
        return;
      }
    }
    this.#toClient(bytes);
  }

  #toClient(bytes: Buffer): void {
    this.#tracker.fromServer(bytes);
    if (!this.#letIn) this.#lookAtLogin();
    const written = this.#client.write(bytes);
    if (written === 'queued')
      this.#server.pause(); // until onDrained
    else if (written === 'failed') this.#options.over();
  }

  /** ReadHolder: a majority has answered. */
  confirmed(ticket: number, epoch: number): boolean {
    const held = this.#held;
    const { lease, node } = this.#options;
    if (held === null || lease === null || !held.covers(ticket)) return held !== null && !held.empty;
    if (epoch !== lease.epoch || !lease.guard.mayForward(lease.epoch)) {
      this.#cut(`node ${node} (epoch ${lease.epoch}) is not the master any more: a majority is in epoch ${epoch}`);
      return false;
    }
    for (const bytes of held.release(ticket)) this.#toClient(bytes);
    if (!held.full && !this.#client.queued) this.#server.resume();
    if (held.empty && this.#serverOver) this.#serverEnded();
    return !held.empty;
  }

  #lookAtLogin(): void {
    if (this.#tracker.letIn) this.#isIn();
    else if (this.#cancelOpaque === null && this.#tracker.mayBeIn)
      this.#cancelOpaque = this.#options.clock.after(OPAQUE_LOGIN_MS, () => this.#isIn());
  }

  #isIn(): void {
    if (this.#letIn) return;
    this.#letIn = true;
    this.#options.loggedIn();
  }

  /** mysqld died, or ended this session. A client that waits for nothing would only see the end of the stream. */
  #serverEnded(): void {
    const { node, ended } = this.#options;
    const last = encodeSessionOver(`mysqld of node ${node} is gone, or has ended the session`);
    ended(this.#client.readEnded ? null : this.#tracker.interject(last));
  }

  #cut(reason: string): void {
    this.#options.cut(reason, encodeSessionOver(reason));
  }

  /** Tells the client, where that is possible. What the kernel does not take at once is not worth waiting for. */
  farewell(packet: Buffer | null): void {
    const last = packet === null || this.#client.queued ? null : this.#tracker.interject(packet);
    if (last !== null) this.#client.write(last);
  }

  #afterHandshakeMs(): void {
    if (this.#tracker.mayBeIn) {
      this.#isIn();
      return;
    }
    const { handshakeMs, ended } = this.#options;
    // Held back by a majority that does not answer: the client has not even been greeted.
    if (this.#client.bytesWritten === 0) {
      ended(encodeRefusal('NO_MASTER', `no majority confirms the master within handshake_ms = ${handshakeMs}`));
      return;
    }
    const last = encodeLoginTimeOut(`not logged in within handshake_ms = ${handshakeMs}`);
    ended(this.#tracker.betweenPackets ? last : null);
  }

  /** Nothing passes any more. The wires are their owner's again. */
  close(): void {
    this.#cancelLogin();
    this.#cancelHalfClosed();
    this.#cancelOpaque?.();
    this.#options.lease?.confirmer?.forget(this);
  }
}
