// A workload that checks that a deposed master serves no stale reads.

import type { Connection, RowDataPacket } from 'mysql2/promise';
import { expect } from 'vitest';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import { eventually, promisedWithin } from '../wait.ts';

const READERS_PER_DOOR = 6;
/** The new master acknowledges this many writes before the old one resumes, so that one's data is clearly stale. */
const ACKS_MIN = 20;
const READS_MIN = 100;
const FAILOVER_MS_MAX = 30_000;
const TURN_MS = 300;

export const FRESH_TABLE =
  'CREATE DATABASE fresh; CREATE TABLE fresh.t (id INT PRIMARY KEY, v INT); INSERT INTO fresh.t VALUES (1, 0)';

/** One read: the mysqld that executed it, the time by that server's clock (which is also ours), and the value. */
type Read = Readonly<{ server: number; at: number; value: number; began: number }>;

/** A fault on the master's node. The `heal` steps run in order, and the clients get time to run after each. */
export type FreshFault = Readonly<{
  server: number;
  inflict: () => unknown;
  heal: readonly (() => unknown)[];
}>;

/**
 * Checks invariant I5 from the clients' side. They read and write one row (`FRESH_TABLE`) through every read-write
 * port. Each read reports where and when it ran, using SYSDATE, which is the actual time and not the statement's start.
 */
export class FreshReads implements AsyncDisposable {
  readonly #reads: Read[] = [];
  readonly #acks: { at: number; value: number }[] = [];
  readonly #loops: readonly Promise<void>[];
  #stop = false;
  #next = 0;

  /** Each of `doors` opens a connection through one port, with `fresh` as its database. */
  constructor(doors: readonly (() => Promise<Connection>)[]) {
    const read = (connection: Connection): Promise<void> => this.#read(connection);
    this.#loops = doors.flatMap((door) => [
      ...Array.from({ length: READERS_PER_DOOR }, () => this.#loop(door, read)),
      this.#loop(door, (connection) => this.#write(connection)),
    ]);
  }

  async atWork(): Promise<void> {
    await eventually(
      'readers and writers are at work',
      () => this.#reads.length > 5 * READS_MIN && this.#acks.length > ACKS_MIN,
    );
  }

  /**
   * Keeps the fault until another master has acknowledged writes and the old lease has expired. Then checks the reads.
   */
  async survive({ server, inflict, heal }: FreshFault): Promise<void> {
    const from = this.#reads.length;
    await eventually('clients read from it', () => this.#reads.length > from + READS_MIN);
    await inflict();
    const hurtAt = Date.now();
    const leaseOverAt = hurtAt + DEFAULT_LEASE.leaseMs;
    try {
      await promisedWithin(FAILOVER_MS_MAX, 'another master', () =>
        this.#reads.some((each) => each.server !== server && each.at > hurtAt),
      );
      const acked = this.#acks.length;
      await promisedWithin(
        FAILOVER_MS_MAX,
        'writes through the others',
        () => this.#acks.length > acked + ACKS_MIN && Date.now() > leaseOverAt,
      );
    } finally {
      for (const step of heal) {
        await step();
        const [answers, now] = [this.#reads.length, Date.now()];
        await eventually(
          'the others go on reading',
          () => this.#reads.length > answers + READS_MIN && Date.now() > now + TURN_MS,
        );
      }
    }
    const late = this.#reads.filter((each) => each.server === server && each.at > leaseOverAt);
    expect(late, `executed by server ${server} after its lease, and sent`).toEqual([]);
    expect(this.#reads.filter((each) => each.server === server && each.at <= hurtAt).length).toBeGreaterThan(READS_MIN);
    expect(this.#reads.filter((each) => each.server !== server && each.at > leaseOverAt).length).toBeGreaterThan(
      READS_MIN,
    );
    const stale = this.#reads.slice(from).filter((each) => each.value < this.#ackedBefore(each.began));
    expect(stale, 'missed what was acknowledged before they began').toEqual([]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop = true;
    await Promise.all(this.#loops);
  }

  /** Reconnects after each error, because a failover closes sessions. */
  async #loop(door: () => Promise<Connection>, step: (connection: Connection) => Promise<void>): Promise<void> {
    while (!this.#stop) {
      let connection: Connection | null = null;
      try {
        connection = await door();
        connection.on('error', () => {});
        while (!this.#stop) await step(connection);
      } catch {
        await new Promise((resolve) => setImmediate(resolve));
      } finally {
        connection?.destroy();
      }
    }
  }

  async #read(connection: Connection): Promise<void> {
    const began = Date.now();
    const [rows] = await connection.query<(RowDataPacket & { v: number; at: string; server: number })[]>(
      'SELECT v, UNIX_TIMESTAMP(SYSDATE(6)) AS at, @@server_id AS server FROM t WHERE id = 1',
    );
    const [row] = rows;
    if (row !== undefined) this.#reads.push({ server: row.server, at: 1000 * Number(row.at), value: row.v, began });
  }

  async #write(connection: Connection): Promise<void> {
    this.#next += 1;
    const value = this.#next;
    await connection.query('UPDATE t SET v = GREATEST(v, ?) WHERE id = 1', [value]);
    this.#acks.push({ at: Date.now(), value });
  }

  /** The largest value acknowledged before `at`. */
  #ackedBefore(at: number): number {
    return this.#acks.reduce((most, ack) => (ack.at < at ? Math.max(most, ack.value) : most), 0);
  }
}
