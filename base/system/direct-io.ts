/**
 * Reads and writes a net.Socket past Node's streams. That saves the statement-aware port about a fifth of
 * its processor time for point selects, and each append several steps. The stream still handles the end, errors and back-pressure.
 *
 * Like proxy/net/wire.ts this relies on the insides of Node 26, and the proxy's tests fail if they change.
 */

import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { PhxError } from '../errors.ts';

type Inside = { _handle: { fd: number; useUserBuffer(buffer: Buffer): void } | null } & Record<symbol, unknown>;

/**
 * Hands the kernel as much of the `length` bytes at `from` as it takes at once, and returns how many that were. It writes
 * nothing to a socket that has TLS, is closing, or still holds bytes that must go first. A frequent caller keeps `fd`.
 */
export function tryWriteTo(
  socket: Socket,
  bytes: Buffer,
  length: number,
  from: number = 0,
  fd: number = plainDescriptorOf(socket),
): number {
  if (fd < 0 || socket.writableLength > 0 || !socket.writable) return 0;
  try {
    return writeSync(fd, bytes, from, length);
  } catch {
    // The socket is full or broken. The caller's ordinary write of the rest finds out which.
    return 0;
  }
}

/** Works like socket.write, but uses the stream only for what the kernel does not take at once. */
export function writeTo(socket: Socket, bytes: Buffer): boolean {
  const written = tryWriteTo(socket, bytes, bytes.length);
  return written === bytes.length || socket.write(bytes.subarray(written));
}

/**
 * Gives an accepted socket what `onread` of net.connect gives an outgoing one. Instead of allocating 64 KiB and
 * emitting 'data' for each read, it reads into `buffer`, where the bytes stay until `onBytes` returns. Call it once for
 * a socket.
 */
export function readInto(socket: Socket, buffer: Buffer, onBytes: (length: number) => void): void {
  // What the stream has buffered comes first, and each read emits it as 'data'.
  while (socket.readableLength > 0) socket.read();
  const inside = socket as unknown as Inside;
  if (inside._handle === null) return;
  inside[symbolOf(socket, 'kBuffer')] = buffer;
  inside[symbolOf(socket, 'kBufferCb')] = onBytes;
  inside._handle.useUserBuffer(buffer);
}

function symbolOf(socket: Socket, name: string): symbol {
  const found = Object.getOwnPropertySymbols(socket).find(({ description }) => description === name);
  if (found !== undefined) return found;
  throw new PhxError('UNAVAILABLE', `The sockets of Node ${process.version} have no ${name}.`, {
    hint: 'Run it with Node 26.',
  });
}

/** A copy of `bytes` from `from` to `to`. Unlike Buffer.from(subarray) it makes only one object. */
export function copyOf(bytes: Buffer, from: number, to: number): Buffer {
  const copy = Buffer.allocUnsafe(to - from);
  bytes.copy(copy, 0, from, to);
  return copy;
}

/** Returns the file descriptor of a socket, or -1 if it is closed. */
export const descriptorOf = (socket: Socket): number => (socket as unknown as Inside)._handle?.fd ?? -1;

/** Returns the descriptor that `tryWriteTo` may use while the socket is writable, or -1 if there is none. */
export const plainDescriptorOf = (socket: Socket): number => (socket instanceof TLSSocket ? -1 : descriptorOf(socket));
