// A TCP connection that bypasses Node's streams, so that the proxy relays bytes cheaply.

import type { Socket } from 'node:net';
import { getSystemErrorName } from 'node:util';
import { PhxError } from '../../base/errors.ts';

/**
 * A TCP connection for the splice, below Node's streams. Bytes are read into a buffer that all connections of a worker
 * share, and are written with one system call as long as the kernel takes them. It differs from net.Socket in two ways:
 *
 * - A read or write allocates nothing and emits no event. Streams cost as much as the two system calls.
 * - A failed write does not end the reading. A peer that closes with unread bytes resets the connection, and our next
 *   write fails. Its last packet, such as mysqld's error 1153, is then still in our kernel, and Linux delivers it after
 *   the reset.
 *
 * It uses the internals of net.Socket, which are not a public interface. Node 26 comes with the package, and the
 * proxy's tests fail if those internals change.
 */
export interface WireOwner {
  /** The read buffer begins with `length` new bytes, which stay valid until this returns. */
  onBytes(wire: Wire, length: number): void;
  /** Called once when nothing more will come. `reason` is '' if the peer has closed its direction in an orderly way. */
  onReadEnd(wire: Wire, reason: string): void;
  /** Called after a write that returned 'queued', once the kernel has taken all of it. */
  onDrained(wire: Wire): void;
}

/**
 * With 'sent' the kernel has all bytes, with 'queued' some wait in this process, and with 'failed' the peer is gone.
 */
export type Written = 'sent' | 'queued' | 'failed';

/** The handle behind a net.Socket, which is a libuv stream. Errors are negative numbers. */
type Handle = {
  /** net.Socket checks this before it starts reading by itself. */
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
  /** Keeps the bytes from the garbage collector, because libuv holds only their address. */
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
    throw new PhxError(
      'UNAVAILABLE',
      `start the proxy: Node ${process.version} does not have the socket internals of Node 26`,
      {
        hint: 'Run it with Node 26.',
      },
    );
  }
  return found as StreamBinding;
}

const { WriteWrap, ShutdownWrap, streamBaseState, kReadBytesOrError, kLastWriteWasAsync } = streamBinding();
const UV_EOF = -4095;

/** A write that completes at once leaves its request unchanged, so all such writes share one. */
let request = new WriteWrap();

const NOBODY: WireOwner = { onBytes() {}, onReadEnd() {}, onDrained() {} };

export class Wire {
  readonly #socket: Socket;
  /** Receives the wire's events. */
  owner: WireOwner = NOBODY;
  #handle: Handle | null = null;
  #reading = false;
  #readEnded = false;
  #queued = 0;
  #bytesRead = 0;
  #bytesWritten = 0;
  #writeFailed = false;

  /** `socket` is connected or connecting, and must be paused. Once `start` is called, only the wire may use it. */
  constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('error', () => {}); // The code that connects has its own listener for errors.
  }

  /** Begins to read from a connected socket. The caller may use the same `readBuffer` for all wires. */
  start(readBuffer: Buffer): void {
    const { _handle: handle } = this.#socket as unknown as { _handle: Handle | null };
    if (handle === null) return; // The socket is destroyed, and its 'close' event will follow.
    this.#handle = handle;
    handle.readStop(); // It may have been read as a stream until now.
    handle.reading = true;
    handle.useUserBuffer(readBuffer);
    handle.onread = () => this.#onRead();
    this.resume();
  }

  /** True while written bytes wait for the kernel to take them. */
  get queued(): boolean {
    return this.#queued > 0;
  }

  get bytesRead(): number {
    return this.#bytesRead;
  }

  /** Includes the bytes that are still queued. */
  get bytesWritten(): number {
    return this.#bytesWritten;
  }

  /** True once nothing more will come. */
  get readEnded(): boolean {
    return this.#readEnded;
  }

  /** `bytes` must not change until 'sent' is returned or `onDrained` is called. */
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

  /**
   * Closes our direction after what is queued. Calls `done` once that is sent or has failed, unless the wire is
   * destroyed.
   */
  end(done: () => void = () => {}): void {
    const handle = this.#handle;
    if (handle === null) return;
    const last = new ShutdownWrap();
    last.oncomplete = () => {
      if (this.#handle !== null) done();
    };
    if (handle.shutdown(last) !== 0) done();
  }

  /** Detaches the owner. Whatever is read from now on is dropped. */
  abandon(): void {
    this.owner = NOBODY;
  }

  /** Closes both directions at once. */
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
