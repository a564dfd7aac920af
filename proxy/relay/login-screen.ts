// Finds the bytes of a relayed client that must wait until its account has been judged.

import { CAPABILITY } from '../../mysql/protocol/capabilities.ts';
import { parseChangeUser } from '../../mysql/protocol/change-user.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { isSslRequest, parseHandshakeResponse } from '../../mysql/protocol/handshake.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import type { LoginName, SessionWatch } from './account-guard.ts';
import { PacketWalk } from './packet-walk.ts';

const HEADER_BYTES = 4;

/** The session has to end. `last` is a packet for the client, if it can read one. */
export type Stop = Readonly<{ last: Buffer | null }>;

/**
 * The accounts may change after a session has begun, and COM_CHANGE_USER then gets a new one. A login that can be read
 * is judged before the server sees it. One inside TLS or compression cannot, so while a session is restricted, mysqld is
 * asked for its user before each request.
 */
export class LoginScreen {
  readonly #watch: SessionWatch;
  readonly #walk = new PacketWalk(1, (bytes, at, length) => {
    if (this.#packets === 0) this.#found = this.#watch.isRestricted ? 'handshake' : null;
    else if (this.#walk.sequence === 0 && length > 0 && bytes[at] === COMMAND.CHANGE_USER) this.#found = 'change';
    this.#packets += 1;
  });
  #packets = 0;
  #found: 'handshake' | 'change' | null = null;

  constructor(watch: SessionWatch) {
    this.#watch = watch;
  }

  /** Takes each chunk of the client. Returns null if it may pass at once. */
  check(chunk: Buffer, isOpaque: boolean): Promise<Stop | null> | null {
    if (isOpaque) {
      if (!this.#watch.isRestricted) return null;
      return this.#watch.refusalOfCurrentUser().then((err) => err && { last: null });
    }
    const beginsPacket = this.#walk.between;
    this.#walk.push(chunk);
    const found = this.#found;
    if (found === null) return null;
    this.#found = null;
    const packet = beginsPacket ? firstPayload(chunk) : null;
    if (found === 'handshake' && packet !== null && isSslRequest(packet)) return null;
    const name = packet?.length === chunk.length - HEADER_BYTES ? nameIn(packet, found) : null;
    return this.#watch.refusalOf(name).then((err) => err && { last: encodePacket(err, found === 'change' ? 1 : 2) });
  }

  close(): void {
    this.#watch.close();
  }
}

/** Returns null if the chunk holds only a part of the packet. */
export function firstPayload(chunk: Buffer): Buffer | null {
  const end = chunk.length < HEADER_BYTES ? Number.POSITIVE_INFINITY : HEADER_BYTES + chunk.readUIntLE(0, 3);
  return end <= chunk.length ? chunk.subarray(HEADER_BYTES, end) : null;
}

export function nameIn(payload: Buffer, kind: 'handshake' | 'change'): LoginName | null {
  try {
    const { user, charset, authResponse } =
      kind === 'change' ? parseChangeUser(payload, CAPABILITY.SECURE_CONNECTION) : parseHandshakeResponse(payload);
    return charset === null ? null : { user, charset, hasPassword: authResponse.length > 1 };
  } catch {
    return null; // The server will refuse the packet, or read another name than we would.
  }
}
