// Writes to the sockets of the ports that read packets, and lets the short writes of a busy worker leave together.

import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { copyOf, plainDescriptorOf, tryWriteTo } from '../../base/system/direct-io.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';

const HEADER_BYTES = 4;
/** A longer write is not copied, and never waits. */
const SHORT_BYTES = 8 * 1024;
/** After this many turns in a row with a single write, the worker is not busy. */
const LONELY_TURNS_MAX = 32;
/** It then makes this many writes at once, before it looks again whether that has changed. */
const WRITES_WITHOUT_WAITING = 1024;

/** The bytes of all short writes that have not left yet, in the order of `waiting`. */
const gathered = Buffer.allocUnsafeSlow(64 * 1024);
let gatheredBytes = 0;
/** An outlet's bytes begin where those of the entry before end. */
let waiting: { readonly outlet: Outlet; end: number }[] = [];
let isScheduled = false;
let lonelyTurns = 0;
let writesWithoutWaiting = 0;

/**
 * A write to a local socket wakes its reader, which often takes the worker's core and evicts its caches. So a busy worker
 * first handles all sockets that are ready, and then writes, in the same turn of the event loop. To the peer that is like
 * a delay in the network. The writes of all outlets keep their order.
 *
 * The owner must write only through the outlet, and call `flush` before it ends, destroys or wraps the socket. The
 * methods that write return false if the socket is full, and its 'drain' event then follows.
 */
export class Outlet {
  /** The bytes that the socket's stream has not counted. */
  bytesWrittenDirectly = 0;
  #socket: Socket;
  #fd: number;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#fd = plainDescriptorOf(socket);
  }

  /** Writes everything that waits, in any outlet. */
  static flush(): void {
    if (waiting.length === 0) return;
    const entries = waiting;
    waiting = [];
    gatheredBytes = 0;
    let from = 0;
    for (const { outlet, end } of entries) {
      const rest = from + outlet.#tryWrite(gathered, from, end);
      if (rest < end && outlet.#socket.writable) outlet.#socket.write(copyOf(gathered, rest, end));
      from = end;
    }
  }

  /** Called after `flush`, when TLS begins on the socket. */
  goThrough(secure: TLSSocket): void {
    this.#socket = secure;
    this.#fd = -1;
  }

  write(bytes: Buffer): boolean {
    if (bytes.length <= SHORT_BYTES) {
      gathered.set(bytes, this.#reserve(bytes.length));
      return this.#send();
    }
    Outlet.flush();
    const taken = this.#tryWrite(bytes, 0, bytes.length);
    return taken === bytes.length || this.#socket.write(taken === 0 ? bytes : bytes.subarray(taken));
  }

  /** Writes the pieces with one system call. */
  writeAll(pieces: readonly Buffer[]): boolean {
    if (pieces.length < 2) return pieces.length === 0 || this.write(pieces[0]!);
    let length = 0;
    for (const piece of pieces) length += piece.length;
    if (length > SHORT_BYTES) return this.write(Buffer.concat(pieces, length));
    let at = this.#reserve(length);
    for (const piece of pieces) {
      gathered.set(piece, at);
      at += piece.length;
    }
    return this.#send();
  }

  /** Frames a payload as a packet with sequence 0, and writes it together with the bytes of `behind`. */
  writeCommand(payload: Uint8Array, behind: Buffer | null): boolean {
    const packetBytes = HEADER_BYTES + payload.length;
    const length = packetBytes + (behind?.length ?? 0);
    if (length > SHORT_BYTES) return this.writeAll([encodePacket(payload, 0), ...(behind === null ? [] : [behind])]);
    const at = this.#reserve(length);
    gathered.writeInt32LE(payload.length, at);
    gathered.set(payload, at + HEADER_BYTES);
    if (behind !== null) gathered.set(behind, at + packetBytes);
    return this.#send();
  }

  /** Returns where in `gathered` the caller has to put this many bytes. */
  #reserve(length: number): number {
    if (gatheredBytes + length > gathered.length) Outlet.flush();
    const at = gatheredBytes;
    gatheredBytes += length;
    const last = waiting.at(-1);
    if (last?.outlet === this) last.end = gatheredBytes;
    else waiting.push({ outlet: this, end: gatheredBytes });
    return at;
  }

  #send(): boolean {
    if (writesWithoutWaiting > 0) {
      writesWithoutWaiting -= 1;
      Outlet.flush();
    } else if (!isScheduled) {
      isScheduled = true;
      setImmediate(endTurn);
    }
    return !this.#socket.writableNeedDrain;
  }

  #tryWrite(bytes: Buffer, from: number, to: number): number {
    const taken = tryWriteTo(this.#socket, bytes, to - from, from, this.#fd);
    this.bytesWrittenDirectly += taken;
    return taken;
  }
}

function endTurn(): void {
  isScheduled = false;
  lonelyTurns = waiting.length > 1 ? 0 : lonelyTurns + 1;
  if (lonelyTurns === LONELY_TURNS_MAX) {
    lonelyTurns = 0;
    writesWithoutWaiting = WRITES_WITHOUT_WAITING;
  }
  Outlet.flush();
}
