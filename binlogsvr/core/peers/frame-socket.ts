// Carries the frames of proto/paxos.proto over a socket, which costs much less processor time than gRPC.

import { EventEmitter } from 'node:events';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { MethodDefinition } from '@grpc/grpc-js';
import { atEveryBeat } from '../../../base/heartbeat.ts';
import type { Clock } from '../../../base/ports.ts';
import { copyOf, readInto } from '../../../base/system/direct-io.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { serviceClass } from '../../../proto/loader.ts';
import { MESSAGE_BYTES_MAX } from '../../../proto/rpc-channel.ts';
import type { WireFrame } from './peer-codec.ts';
import type { FrameCall } from './peer-stream.ts';

const LENGTH_BYTES = 4;
/** A side that has sent nothing during one tick sends an empty record. */
const TICK_MS = 500;
/** Ticks are counted instead of time, so that a process that was stalled itself does not drop its peers. */
const SILENT_TICKS_MAX = 4;
const EMPTY = Buffer.alloc(0);
/** All sockets read into this buffer, and copy what they have read. */
const ARRIVED = Buffer.allocUnsafeSlow(64 * 1024);

/** Returns `body` with its length in front. */
export function recordOf(body: Uint8Array): Buffer {
  const record = Buffer.allocUnsafe(LENGTH_BYTES + body.length);
  record.writeUInt32BE(body.length);
  record.set(body, LENGTH_BYTES);
  return record;
}

/** Cuts a stream of bytes into the bodies of its records. */
export class RecordReader {
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** Nothing can be returned before this many bytes have arrived. */
  #needed = LENGTH_BYTES;

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
  }

  /** Returns null until the next record is complete. @throws Error if it is longer than any frame */
  next(): Buffer | null {
    if (this.#bytes < this.#needed) return null;
    const bytes = this.#chunks.length === 1 ? (this.#chunks[0] as Buffer) : Buffer.concat(this.#chunks);
    const length = bytes.readUInt32BE();
    if (length > MESSAGE_BYTES_MAX) throw new Error(`the peer has announced a frame of ${length} bytes`);
    const end = LENGTH_BYTES + length;
    const isComplete = end <= bytes.length;
    const rest = end === bytes.length ? EMPTY : isComplete ? bytes.subarray(end) : bytes;
    this.#chunks = rest.length === 0 ? [] : [rest];
    this.#bytes = rest.length;
    this.#needed = isComplete ? LENGTH_BYTES : end;
    return isComplete ? bytes.subarray(LENGTH_BYTES, end) : null;
  }
}

/**
 * One end of a socket that carries frames with their length in front. It emits 'data' for each frame, and 'error' or
 * 'close' at its end. A peer that has sent nothing for two seconds is dropped.
 */
export class FrameSocket extends EventEmitter implements FrameCall {
  readonly #socket: Duplex;
  readonly #codec = serviceClass('Peer').service['Exchange'] as MethodDefinition<WireFrame, WireFrame>;
  readonly #reader = new RecordReader();
  #silentTicks = 0;
  #hasSent = false;

  constructor(socket: Duplex, clock: Clock = systemClock) {
    super();
    this.#socket = socket;
    const stopTicks = atEveryBeat(clock, TICK_MS, () => this.#tick());
    this.on('error', () => {
      stopTicks();
      socket.destroy();
    });
    socket.on('error', (error) => this.emit('error', error));
    socket.on('end', () => this.emit('end'));
    socket.on('close', () => {
      stopTicks();
      this.emit('close');
    });
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    // readInto() delivers buffered bytes at once, so it waits until the owner listens.
    if (socket instanceof Socket) {
      socket.once('data', () => readInto(socket, ARRIVED, (length) => this.#receive(copyOf(ARRIVED, 0, length))));
    }
  }

  write(frame: WireFrame, done: (error?: Error | null) => void): boolean {
    this.#hasSent = true;
    try {
      return this.#socket.write(recordOf(this.#codec.requestSerialize(frame)), done);
    } catch (error) {
      this.#socket.destroy(error as Error);
      return false;
    }
  }

  end(): void {
    this.#socket.end();
  }

  #receive(chunk: Buffer): void {
    this.#silentTicks = 0;
    this.#reader.push(chunk);
    for (let frame = this.#nextFrame(); frame !== null; frame = this.#nextFrame()) this.emit('data', frame);
  }

  #nextFrame(): WireFrame | null {
    try {
      while (!this.#socket.destroyed) {
        const body = this.#reader.next();
        if (body === null) break;
        if (body.length > 0) return this.#codec.requestDeserialize(body);
      }
    } catch (error) {
      this.emit('error', error);
    }
    return null;
  }

  #tick(): void {
    this.#silentTicks += 1;
    if (this.#silentTicks > SILENT_TICKS_MAX) {
      this.emit('error', new Error(`the peer has sent nothing for ${SILENT_TICKS_MAX * TICK_MS} ms`));
      return;
    }
    if (!this.#hasSent && this.#socket.writable) this.#socket.write(recordOf(EMPTY));
    this.#hasSent = false;
  }
}
