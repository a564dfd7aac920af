// Tests how much memory a proxy worker needs for idle connections.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createConnection } from 'mysql2';
import { describe, expect, it } from 'vitest';
import { COMMAND } from '../../../mysql/protocol/command.ts';
import { NO_VIEW } from '../../../proxy/routing/view.ts';
import { startTestMysqld } from '../../support/mysqld.ts';
import { FULL } from '../../support/tier.ts';
import { Client, FakeBackend, GREETING, LOGIN, leaseFor, OK, until } from '../../unit/proxy/fakes.ts';
import { FakeMysqld } from '../../unit/proxy/split/fake-mysqld.ts';
import { RawSession } from './raw-session.ts';

const MIB = 2 ** 20;
const RESULT_MIB = 2048;
const SLOW_READER_MIB_MAX = 200;
const IDLE = 5000;
const IDLE_MIB_MAX = 300;

/** The worker runs in its own process, so that its memory can be told from that of the client and the server. */
describe.runIf(FULL)('memory of a proxy worker', () => {
  it.each(['rw', 'split'] as const)(
    `%s stays below ${SLOW_READER_MIB_MAX} MiB while a client reads a result of 2 GiB slowly`,
    async (name) => {
      await using server = await startTestMysqld({ name: 'big-result' });
      await server.query(
        'SET GLOBAL offline_mode=0; SET GLOBAL rpl_semi_sync_source_enabled=OFF; SET GLOBAL super_read_only=0',
      );
      await server.query("CREATE USER app@'%' IDENTIFIED BY 'app password'");
      using proxy = await startWorker(server.port);
      const connection = createConnection({
        allowPublicKeyRetrieval: true,
        host: '127.0.0.1',
        port: proxy.ports[name],
        user: 'app',
        password: 'app password',
      });
      connection.query('SET cte_max_recursion_depth = 10000');
      const rows = connection
        .query(
          `WITH RECURSIVE s AS (SELECT 1 AS n UNION ALL SELECT n + 1 FROM s WHERE n < ${RESULT_MIB})
         SELECT REPEAT(CHAR(65 + n % 26), ${MIB}) AS v FROM s`,
        )
        .stream({ highWaterMark: 1 });
      let bytes = 0;
      let peak = 0;
      for await (const { v } of rows as AsyncIterable<{ v: string }>) {
        bytes += v.length;
        // Every hundredth row it stops until the proxy has read no more for a while: all buffers on the way are full.
        if ((bytes / MIB) % 100 === 0) await until(() => proxy.standsStill(), 'the transfer to stand still');
        peak = Math.max(peak, proxy.mib('VmHWM'));
      }
      connection.destroy();
      expect(bytes).toBe(RESULT_MIB * MIB);
      console.log(`${name}: worker at most ${Math.round(peak)} MiB while 2 GiB passed`);
      expect(peak).toBeLessThan(SLOW_READER_MIB_MAX);
    },
  );

  it(`${IDLE} idle connections are held within ${IDLE_MIB_MAX} MiB, and each is served`, async () => {
    await using backend = await FakeBackend.start((socket) => {
      socket.once('data', () => {
        socket.write(OK);
        socket.on('data', (chunk) => socket.write(chunk));
      });
    });
    using proxy = await startWorker(backend.port);
    const clients: Client[] = [];
    while (clients.length < IDLE) {
      const batch = Array.from({ length: 100 }, () => new Client(proxy.ports.rw));
      for (const client of batch) {
        await client.read(GREETING.length);
        client.socket.write(LOGIN);
      }
      for (const client of batch) await client.read(GREETING.length + OK.length);
      clients.push(...batch);
    }
    const mib = proxy.pssMib();
    console.log(`${IDLE} idle connections: ${Math.round(mib)} MiB (PSS) in one worker`);
    expect(mib).toBeLessThan(IDLE_MIB_MAX);
    for (const client of clients) {
      client.received = Buffer.alloc(0);
      client.socket.write(OK);
    }
    for (const client of clients) await client.read(OK.length);
    for (const client of clients) client[Symbol.dispose]();
  });

  it(`${IDLE} idle sessions of the statement-aware port are held within ${IDLE_MIB_MAX} MiB, and each is served`, async () => {
    await using server = await FakeMysqld.start('first');
    using proxy = await startWorker(server.port);
    const who = { user: 'app', password: 'app password' };
    const sessions: RawSession[] = [];
    while (sessions.length < IDLE) {
      sessions.push(...(await Promise.all(Array.from({ length: 50 }, () => RawSession.open(proxy.ports.split, who)))));
    }
    const mib = proxy.pssMib();
    console.log(`${IDLE} idle sessions: ${Math.round(mib)} MiB (PSS) in one worker`);
    expect(mib).toBeLessThan(IDLE_MIB_MAX);
    for (const session of sessions) {
      const [ok] = await session.ask(Buffer.from([COMMAND.PING]), 1);
      expect(ok?.[0]).toBe(0);
      session[Symbol.dispose]();
    }
  });
});

async function startWorker(target: number): Promise<Worker> {
  const worker = new URL('../../unit/proxy/worker-process.ts', import.meta.url);
  const child = fork(worker, { execArgv: [] });
  const [ports] = (await once(child, 'message')) as [Ports];
  const master = { node: 1, host: '127.0.0.1', port: target };
  child.send({ kind: 'view', view: { ...NO_VIEW, seq: 1, epoch: 1, elected: 1, master, ...leaseFor(3_600_000) } });
  return new Worker(child, ports);
}

type Ports = Readonly<{ rw: number; split: number }>;

class Worker implements Disposable {
  readonly ports: Ports;
  readonly #child: ChildProcess;
  #read = 0;
  #same = 0;

  constructor(child: ChildProcess, ports: Ports) {
    this.#child = child;
    this.ports = ports;
  }

  mib(field: string): number {
    const status = this.#proc('status');
    return Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1]) / 1024;
  }

  pssMib(): number {
    return Number(/^Pss:\s+(\d+) kB/m.exec(this.#proc('smaps_rollup'))?.[1]) / 1024;
  }

  /** It has read nothing for fifty looks. */
  standsStill(): boolean {
    const read = Number(/^rchar: (\d+)/m.exec(this.#proc('io'))?.[1]);
    this.#same = read === this.#read ? this.#same + 1 : 0;
    this.#read = read;
    return this.#same >= 50;
  }

  [Symbol.dispose](): void {
    this.#child.disconnect();
  }

  #proc(file: string): string {
    return readFileSync(`/proc/${this.#child.pid}/${file}`, 'utf8');
  }
}
