// A read-only workload that records which server answered each read.

import { setTimeout as pause } from 'node:timers/promises';
import type { Connection, RowDataPacket } from 'mysql2/promise';

/** The pause between two reads of a client. */
const THINK_MS = 10;
/** Clients reconnect after this long, as connection pools do. That is how sessions return to a recovered server. */
const SESSION_MS = 5000;

/** One response, with its client, its time, the mysqld that sent it, and the value of the column `seen`. */
export type Answer = Readonly<{ client: number; at: number; server: number; seen: number }>;
/** An error that ended a session or refused a connection. */
export type Complaint = Readonly<{ client: number; at: number; message: string }>;

/** Clients that only read. Each one reconnects when its session ends or reaches SESSION_MS. */
export class Readers implements AsyncDisposable {
  readonly answers: Answer[] = [];
  readonly complaints: Complaint[] = [];
  readonly clients: number;
  readonly #loops: readonly Promise<void>[];
  #stop = false;

  /**
   * `doors` holds a function per client that opens its connection. `seen` is an SQL expression that each read selects.
   */
  constructor(doors: readonly (() => Promise<Connection>)[], seen: string) {
    this.clients = doors.length;
    this.#loops = doors.map((door, client) => this.#loop(door, client, seen));
  }

  /** Tells whether every client has had a response since `at`. */
  allServedSince(at: number): boolean {
    return new Set(this.answers.filter((each) => each.at > at).map(({ client }) => client)).size === this.clients;
  }

  from(server: number, since: number): readonly Answer[] {
    return this.answers.filter((each) => each.server === server && each.at > since);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop = true;
    await Promise.all(this.#loops);
  }

  async #loop(door: () => Promise<Connection>, client: number, seen: string): Promise<void> {
    while (!this.#stop) {
      let connection: Connection | null = null;
      try {
        connection = await door();
        connection.on('error', () => {});
        for (const end = Date.now() + SESSION_MS; !this.#stop && Date.now() < end;) {
          const [rows] = await connection.query<(RowDataPacket & { server: number; seen: number })[]>(
            `SELECT @@server_id AS server, ${seen} AS seen`,
          );
          const [row] = rows;
          this.answers.push({ client, at: Date.now(), server: row?.server ?? 0, seen: row?.seen ?? 0 });
          await pause(THINK_MS);
        }
      } catch (error) {
        this.complaints.push({ client, at: Date.now(), message: (error as Error).message });
        await pause(THINK_MS);
      } finally {
        connection?.destroy();
      }
    }
  }
}
