import type { Socket } from 'node:net';
import { getSystemErrorName } from 'node:util';
import { PhxError } from '../../base/errors.ts';
import { keepStaged } from './staging.ts';

/**
 * One TCP connection as the splice needs it, below Node's streams: bytes are read into a buffer all connections of a worker
 * share, and written with one system call while the kernel takes them. What differs from a net.Socket:
 *
 *   - nothing is allocated and no event is made for a read or a write (streams cost as much as the two system calls);
 *   - a write that fails does not end the reading. Who closes with unread bytes resets the connection: the next write fails, while
 *     his last words (mysqld's error 1153 for a packet that is too large) still lie in our kernel. Linux gives them out after a reset.
 *
 * It uses what Node's own net.Socket stands on, which is no public interface: Node 24 comes with the package, and the tests
 * of the proxy fail where this changes.
 */
export interface WireOwner {
  /** `length` bytes lie at the beginning of the read buffer, until this returns. */
  onBytes(wire: Wire, length: number): void;
  /** Nothing more will come: the other side has closed its direction (''), or why the connection is gone. Once. */
  onReadEnd(wire: Wire, reason: string): void;
  /** After a write that returned 'queued': the kernel has taken all of it. */
  onDrained(wire: Wire): void;
}

/** 'sent': the kernel has it all. 'queued': the rest waits in us. 'failed': the other side takes nothing any more. */
export type Written = 'sent' | 'queued' | 'failed';

/** node:net's handle: libuv's stream. Errors are negative numbers. */
type Handle = {
  /** What net.Socket looks at before it starts reading by itself. */
  reading: boolean;
  onread: () => void;
  useUserBuffer(buffer: Buffer): void;
  readStart(): number;
  readStop(): number;
  writeBuffer(request: WriteRequest, bytes: Buffer): number;
  shutdown(request: ShutdownRequest): number;
};
type WriteRequest = {
  handle: Handle;
  /** Kept from the garbage collector: libuv has only their address. */
  buffer: Buffer;
  oncomplete(status: number): void;
};
type ShutdownRequest = { oncomplete(status: number): void };

type StreamBinding = Readonly<{
  WriteWrap: new () => WriteRequest;
  ShutdownWrap: new () => ShutdownRequest;
  streamBaseState: Int32Array;
  kReadBytesOrError: number;
  kLastWriteWasAsync: number;
}>;

function streamBinding(): StreamBinding {
  const { binding } = process as unknown as { binding?: (name: string) => Partial<StreamBinding> };
  const found = binding?.('stream_wrap');
  if (found?.WriteWrap === undefined || found.kLastWriteWasAsync === undefined) {
    throw new PhxError('UNAVAILABLE', `start the proxy: Node ${process.version} has another inside than 24`, {
      hint: 'run it with Node 24',
    });
  }
  return found as StreamBinding;
}

const { WriteWrap, ShutdownWrap, streamBaseState, kReadBytesOrError, kLastWriteWasAsync } = streamBinding();
const UV_EOF = -4095;

/** A write that is done at once leaves its request as it was: one serves for all of them. */
let request = new WriteWrap();

const NOBODY: WireOwner = { onBytes() {}, onReadEnd() {}, onDrained() {} };

export class Wire {
  readonly #socket: Socket;
  /** Who hears of it. */
  owner: WireOwner = NOBODY;
  #handle: Handle | null = null;
  #reading = false;
  #readEnded = false;
  #queued = 0;
  #bytesRead = 0;
  #bytesWritten = 0;
  #writeFailed = false;

  /** `socket`: connected or being connected, and paused from the start on (pauseOnConnect, pause()); ours alone from now on. */
  constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('error', () => {}); // of connecting, which who connects hears too
  }

  /** Of a socket that is connected: begins to read. `readBuffer` stays the caller's, who may use it for all. */
  start(readBuffer: Buffer): void {
    const { _handle: handle } = this.#socket as unknown as { _handle: Handle | null };
    if (handle === null) return; // destroyed: its 'close' is on the way
    this.#handle = handle;
    handle.readStop(); // it may have been read as a stream until now
    handle.reading = true;
    handle.useUserBuffer(readBuffer);
    handle.onread = () => this.#onRead();
    this.resume();
  }

  /** Some of what was written waits in us. */
  get queued(): boolean {
    return this.#queued > 0;
  }

  get bytesRead(): number {
    return this.#bytesRead;
  }

  /** Handed to us to be written. */
  get bytesWritten(): number {
    return this.#bytesWritten;
  }

  /** Nothing more will come. */
  get readEnded(): boolean {
    return this.#readEnded;
  }

  /** `bytes` must stay as they are until they are taken: 'sent', or onDrained. Staged bytes are kept for so long. */
  write(bytes: Buffer): Written {
    const handle = this.#handle;
    if (handle === null || this.#writeFailed) return 'failed';
    this.#bytesWritten += bytes.length;
    const mine = request;
    if (handle.writeBuffer(mine, bytes) !== 0) {
      this.#writeFailed = true;
      return 'failed';
    }
    if (streamBaseState[kLastWriteWasAsync] === 0) return this.queued ? 'queued' : 'sent';
    keepStaged(bytes);
    request = new WriteWrap();
    this.#queued += 1;
    mine.handle = handle;
    mine.buffer = bytes;
    mine.oncomplete = (status) => {
      this.#queued -= 1;
      if (status < 0) this.#writeFailed = true;
      if (this.#handle !== null && this.#queued === 0) this.owner.onDrained(this);
    };
    return 'queued';
  }

  pause(): void {
    if (!this.#reading) return;
    this.#reading = false;
    this.#handle?.readStop();
  }

  resume(): void {
    if (this.#reading || this.#readEnded || this.#handle === null) return;
    this.#reading = true;
    this.#handle.readStart();
  }

  /** Closes our direction behind what is queued; `done` once all of that is with the kernel, or cannot be, unless destroyed. */
  end(done: () => void = () => {}): void {
    const handle = this.#handle;
    if (handle === null) return;
    const last = new ShutdownWrap();
    last.oncomplete = () => {
      if (this.#handle !== null) done();
    };
    if (handle.shutdown(last) !== 0) done();
  }

  /** Nobody hears of it any more; what it reads is dropped. */
  abandon(): void {
    this.owner = NOBODY;
  }

  /** Both directions, at once. */
  destroy(): void {
    this.#handle = null;
    this.#reading = false;
    this.#socket.destroy();
  }

  #onRead(): void {
    const length = streamBaseState[kReadBytesOrError] as number;
    if (this.#handle === null || length === 0) return;
    if (length > 0) {
      this.#bytesRead += length;
      this.owner.onBytes(this, length);
      return;
    }
    this.#reading = false;
    this.#readEnded = true;
    this.owner.onReadEnd(this, length === UV_EOF ? '' : `connection lost (${getSystemErrorName(length)})`);
  }
}
