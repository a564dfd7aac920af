// The end of a client's link in binlogsvr, which keeps the client's connection and its TLS.

import { connect, type Socket } from 'node:net';
import { serialize } from 'node:v8';
import type { Clock } from '../../base/ports.ts';
import { writeTo } from '../../base/system/direct-io.ts';
import { encodePacket } from '../../mysql/protocol/packet.ts';
import { encodeErr } from '../../mysql/protocol/result.ts';
import type { Arrival } from '../../mysql/source/relay-interface.ts';
import type { TableRow } from '../../mysql/source/table.ts';
import type { LinkHead, SessionCalls } from './messages.ts';

/** After this many bytes, a direction of a link waits for its next turn of the event loop. */
export const TURN_BYTES = 64 * 1024;
/** The time that a client has to read the last bytes of a session that is over. */
const LAST_BYTES_MS = 2000;
const ER_SERVER_SHUTDOWN = 1053;

/** Copies bytes without reading them. The dump that may follow does not use the link. */
export class LinkedClient {
  readonly calls: SessionCalls;
  readonly #arrival: Arrival;
  readonly #clock: Clock;
  readonly #over = Promise.withResolvers<string>();
  #link: Socket | null = null;
  #stopCopying: () => void = () => {};
  #dump: (() => Promise<void>) | null = null;

  constructor(arrival: Arrival, clock: Clock) {
    this.#arrival = arrival;
    this.#clock = clock;
    const { socket, answers, admit, takeTurn } = arrival;
    for (const event of ['end', 'close']) socket.once(event, () => this.#over.resolve('the client has left'));
    let pieces: AsyncIterator<readonly TableRow[]> | null = null;
    this.calls = {
      ...answers,
      admit,
      openTable: async (statement) => {
        const table = await answers.table(statement);
        pieces = (async function* () {
          yield* table.pieces;
        })();
        return table.columns;
      },
      nextRows: async () => {
        await takeTurn();
        return (await pieces?.next())?.value ?? null;
      },
      dumpAfterwards: async (command, variables) => {
        this.#dump = () => answers.dump(command, variables);
      },
    };
  }

  /** Hands the client to the dumpsql that listens at `path`. `noSocket` is called if that does not exist. */
  link(path: string, key: number, noSocket: () => void): void {
    if (this.#link !== null) return;
    const { socket, answers: _answers, admit: _admit, takeTurn, ...introduction } = this.#arrival;
    const link = connect(path);
    this.#link = link;
    link.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (code === 'ENOENT') noSocket();
      this.#over.resolve(`dumpsql, the process that runs SQL on the dump port, cannot be reached (${code})`);
    });
    link.on('end', () => this.#over.resolve('the login has ended without an answer'));
    link.write(encodePacket(serialize({ key, introduction } satisfies LinkHead), 0));
    const stops = [copy(socket, link, takeTurn), copy(link, socket, takeTurn)];
    this.#stopCopying = () => {
      for (const stop of stops) stop();
    };
  }

  /** Sends a client away if it still waits for its link. */
  refuse(reason: string): void {
    if (this.#link === null) this.#over.resolve(reason);
  }

  /** The end of the link says this too, but a client that does not read would never get there. */
  sessionEnded(): void {
    if (this.#link !== null && this.#dump === null) this.#cutOffLater();
  }

  /** Resolves when the session and its dump have ended. Never rejects. */
  async run(): Promise<void> {
    const { socket, sequence } = this.#arrival;
    const reason = await this.#over.promise;
    const link = this.#link;
    this.#stopCopying();
    link?.destroy();
    if (socket.destroyed) return;
    if (this.#dump !== null && link?.readableEnded) return this.#dump();
    if (!link?.bytesRead && socket.writable) {
      const error = encodeErr({ errno: ER_SERVER_SHUTDOWN, sqlState: '08S01', message: `phxsql: ${reason}` });
      socket.write(encodePacket(error, sequence & 0xff));
    }
    this.#cutOffLater();
  }

  #cutOffLater(): void {
    const { socket } = this.#arrival;
    socket.once(
      'close',
      this.#clock.after(LAST_BYTES_MS, () => socket.destroy()),
    );
  }
}

/**
 * Copies until the returned function is called. It reads no more while `to` is full, so the queue is the buffer of the
 * two streams. It also takes turns, because this event loop acknowledges commits.
 */
export function copy(from: Socket, to: Socket, takeTurn: () => Promise<void>): () => void {
  let bytes = 0;
  const goOn = (): void => void takeTurn().then(() => from.resume());
  const onData = (chunk: Buffer): void => {
    const hasRoom = writeTo(to, chunk);
    bytes += chunk.length;
    if (hasRoom && bytes < TURN_BYTES) return;
    bytes = 0;
    from.pause();
    if (hasRoom) goOn();
    else to.once('drain', goOn);
  };
  from.on('data', onData).resume();
  return () => void from.off('data', onData);
}
