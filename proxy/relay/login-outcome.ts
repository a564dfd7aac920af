// Tells from the bytes of a relayed session that a login has failed.

import type { FailedLogin } from '../../base/failed-logins.ts';
import { COMMAND } from '../../mysql/protocol/command.ts';
import { isSslRequest } from '../../mysql/protocol/handshake.ts';
import { isErr, parseErr } from '../../mysql/protocol/result.ts';
import { firstPayload, nameIn } from './login-screen.ts';

export type Failure = Omit<FailedLogin, 'address'>;

const SSL_REQUEST_BYTES = 36;
const ERR_HEAD_BYTES = 9;
const RECORD_HEADER_BYTES = 5;
const APPLICATION_DATA = 23;
/** Encryption adds one of these to a packet, depending on the version of TLS and the cipher. */
const OVERHEADS = [16, 17, 24];
/** The packets with which a login goes on: a request for the password, and a switch to each plugin of MySQL. */
const QUESTION_BYTES = [6, 42, 48];
const QUESTION_RECORDS: ReadonlySet<number> = new Set(QUESTION_BYTES.flatMap((n) => OVERHEADS.map((more) => n + more)));
/** TLS 1.3 disguises an alert as data of this size. */
const ALERT_BYTES = 19;
/** An OK is shorter than this, unless it names a long database. A refusal and a session ticket are longer. */
const REFUSAL_BYTES_MIN = 80;
const IN_TLS: Failure = { reason: 'mysqld ended a login inside TLS without accepting it' };

/**
 * Without TLS the server's error can be read. With TLS the sizes of the records show it: the server has sent nothing as
 * short as an OK, and has then closed. A COM_CHANGE_USER inside TLS or compression stays unseen.
 */
export class LoginOutcome {
  readonly #failed: (failure: Failure) => void;
  #stage: 'greeted' | 'plain' | 'tls' | 'over' = 'greeted';
  #user: string | undefined;
  /** The client has sent encrypted data, so the server's records no longer belong to the handshake of TLS. */
  #hasSentData = false;
  #lastWasRefusal = false;
  readonly #clientRecords = new RecordWalk((bytes) => {
    this.#hasSentData = true;
    if (bytes > ALERT_BYTES) this.#lastWasRefusal = false;
  });
  readonly #serverRecords = new RecordWalk((bytes) => {
    if (!this.#hasSentData || bytes <= ALERT_BYTES) return;
    this.#lastWasRefusal = bytes >= REFUSAL_BYTES_MIN;
    if (!this.#lastWasRefusal && !QUESTION_RECORDS.has(bytes)) this.#stage = 'over';
  });

  constructor(failed: (failure: Failure) => void) {
    this.#failed = failed;
  }

  /** `isIdle` says that the chunk begins a command that can be read. */
  fromClient(chunk: Buffer, isIdle: boolean): void {
    if (this.#stage === 'tls') this.#clientRecords.push(chunk);
    else if (this.#stage === 'greeted') this.#begin(chunk, 'handshake');
    else if (isIdle && chunk[4] === COMMAND.CHANGE_USER) this.#begin(chunk, 'change');
  }

  #begin(chunk: Buffer, kind: 'handshake' | 'change'): void {
    const payload = firstPayload(chunk);
    if (kind === 'handshake' && payload !== null && isSslRequest(payload)) {
      this.#stage = 'tls';
      this.#clientRecords.push(chunk.subarray(SSL_REQUEST_BYTES));
      return;
    }
    this.#stage = 'plain';
    this.#user = payload === null ? undefined : nameIn(payload, kind)?.user;
  }

  fromServer(chunk: Buffer): void {
    if (this.#stage === 'tls') this.#serverRecords.push(chunk);
    for (let rest = chunk; this.#stage === 'plain';) {
      const payload = firstPayload(rest);
      if (payload === null) return;
      rest = rest.subarray(4 + payload.length);
      if (payload[0] === 0) this.#stage = 'over';
      else if (isErr(payload) && payload.length >= ERR_HEAD_BYTES) {
        this.#stage = 'over';
        const { errno, message } = parseErr(payload);
        this.#failed({ ...(this.#user === undefined ? {} : { user: this.#user }), errno, reason: message });
      }
    }
  }

  /** Call it when either side has closed. */
  ended(): void {
    if (this.#stage === 'tls' && this.#lastWasRefusal) this.#failed(IN_TLS);
    this.#stage = 'over';
  }
}

/** Reports the size of each record of application data in one direction of a TLS stream. */
class RecordWalk {
  readonly #onData: (bytes: number) => void;
  readonly #header: number[] = [];
  #left = 0;

  constructor(onData: (bytes: number) => void) {
    this.#onData = onData;
  }

  push(chunk: Buffer): void {
    let at = this.#left;
    while (at < chunk.length) {
      this.#header.push(chunk[at]!);
      at += 1;
      if (this.#header.length < RECORD_HEADER_BYTES) continue;
      const [type, , , high = 0, low = 0] = this.#header.splice(0);
      at += high * 256 + low;
      if (type === APPLICATION_DATA) this.#onData(high * 256 + low);
    }
    this.#left = at - chunk.length;
  }
}
