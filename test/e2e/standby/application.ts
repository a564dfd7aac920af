import { setTimeout as pause } from 'node:timers/promises';
import type { Connection } from 'mysql2/promise';
import { createConnection } from '../../support/mysql-client.ts';
import { APP } from './site.ts';

/** Clients that insert numbered rows, and turn to the next port after any error. */
export class Application {
  readonly acked = new Set<string>();
  readonly ackTimes: number[] = [];
  readonly ports: number[];
  readonly ackedAt = new Map<number, number>();
  readonly #clients: Promise<void>[];
  #stopped = false;

  constructor(port: number, clients: number) {
    this.ports = [port];
    this.#clients = Array.from({ length: clients }, (_, w) => this.#write(w));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#clients);
  }

  async #write(w: number): Promise<void> {
    let connection: Connection | null = null;
    for (let n = 0, turn = 0; !this.#stopped; n += 1) {
      const port = this.ports[turn % this.ports.length] as number;
      try {
        connection ??= (await createConnection({ host: '127.0.0.1', port, ...APP })).on('error', () => {});
        await connection.query('INSERT INTO shop.orders VALUES (?, ?)', [w, n]);
        this.acked.add(`${w}:${n}`);
        this.ackTimes.push(Date.now());
        this.ackedAt.set(port, (this.ackedAt.get(port) ?? 0) + 1);
      } catch {
        connection?.destroy();
        connection = null;
        turn += 1;
      }
      await pause(connection === null ? 50 : 15);
    }
    connection?.destroy();
  }
}
