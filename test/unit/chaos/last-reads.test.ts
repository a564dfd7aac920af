import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Operation } from '../../../chaos/history/event.ts';
import { readHistory } from '../../../chaos/history/read.ts';
import { HistoryWriter } from '../../../chaos/history/write.ts';
import type { ChaosTarget } from '../../../chaos/target/target.ts';
import { InsertsWorkload } from '../../../chaos/workloads/inserts.ts';
import { TablesWorkload } from '../../../chaos/workloads/tables.ts';
import type { Stage, Workload } from '../../../chaos/workloads/workload.ts';
import { FakeMysql } from '../../support/fakes/fake-mysql.ts';
import { judgeFile } from './judge-file.ts';

const ROWS = [{ client: 0, first: 1, last: 1 }];
const servers: FakeMysql[] = [];
/** `checksums` holds each node's checksum of the only table. `executed` answers each query for gtid_executed. */
let checksums: readonly number[] = [];
let executed = (): string => '';
function answer(node: number, sql: string): readonly object[] {
  if (sql.includes('gtid_executed')) return [{ executed: executed() }];
  if (sql.includes('information_schema')) return [{ name: 'bank' }];
  return sql.startsWith('CHECKSUM TABLE bank') ? [{ Table: 'bank', Checksum: checksums[node - 1] }] : ROWS;
}
const dir = mkdtempSync(join(tmpdir(), 'phx-last-reads-'));
beforeAll(async () => {
  for (let i = 0; i < 3; i += 1) servers.push(await FakeMysql.listen((sql) => answer(i + 1, sql)));
});
afterAll(async () => {
  for (const server of servers) await server[Symbol.asyncDispose]();
  rmSync(dir, { recursive: true, force: true });
});

/** Returns a target of three nodes with one row each. `portOf` supplies node 2's port for each lookup. */
function threeNodes(portOf: () => number): ChaosTarget {
  return {
    name: 'fake',
    credentials: { user: 'u', password: 'p' },
    means: {},
    heal: async () => {},
    endpoints: (kind) =>
      servers.map(({ host, port }, i) => ({ node: i + 1, kind, host, port: i === 1 ? portOf() : port })),
    view: async () => ({
      master: 1,
      epoch: 1,
      nodes: [1, 2, 3].map((id) => ({ id, well: true, state: 'slave', executed: '' })),
    }),
  };
}

async function lastReads(
  name: string,
  target: ChaosTarget,
  lastReadMs: number,
  workload: Workload = new InsertsWorkload(1),
) {
  const file = join(dir, name);
  const writer = new HistoryWriter(file, { seed: 1, target: 'fake', startedAt: '' }, () => {});
  let next = 1;
  const stage: Stage = {
    target,
    writer,
    seed: 1,
    stopped: () => true,
    paceMs: 1,
    lastReadMs,
    nextProcess: () => next++,
  };
  const insert = { process: 0, workload: 'inserts', f: 'insert', value: [0, 1], port: 'rw:1' };
  writer.write({ type: 'invoke', time: writer.now(), ...insert });
  writer.write({ type: 'ok', time: writer.now(), ...insert });
  const failure = await workload.finish?.(stage).then(
    () => '',
    (error: Error) => error.message,
  );
  await writer.close();
  const finals: Operation[] = [];
  await readHistory(file, { operation: (each) => void (each.f === 'final' && finals.push(each)) });
  const verdict = (await judgeFile(file)).find((each) => each.workload === workload.name);
  return { failure, finals: finals.map(({ port, outcome }) => `${port} ${outcome}`), verdict };
}

describe('the last reads', () => {
  it('ask each node itself, though its first connections fail', async () => {
    let asked = 0;
    const target = threeNodes(() => (asked++ < 3 ? 1 : servers[1]!.port));
    const { failure, finals, verdict } = await lastReads('late', target, 20_000);
    expect(failure).toBe('');
    expect(finals).toEqual(['node:1 ok', 'node:2 ok', 'node:3 ok']);
    expect(verdict?.valid).toBe(true);
  });

  it('say which node they could not check, and the others are checked', async () => {
    const { failure, finals, verdict } = await lastReads(
      'never',
      threeNodes(() => 1),
      300,
    );
    expect(failure).toMatch(/^node:2 not checked, no answer to final in 0.3 s: .*ECONNREFUSED/);
    expect(finals).toEqual(['node:1 ok', 'node:2 fail', 'node:3 ok']);
    expect(verdict).toMatchObject({ valid: null, unchecked: ['no answer at the end from node:2'] });
  });

  it('compare the tables of all nodes at one GTID set', async () => {
    checksums = [5, 5, 6];
    let asked = 0;
    // One write happens while node 2 is first queried, and another before node 3 is queried.
    executed = () => `x:1-${[1, 1, 1, 2, 2, 2, 3, 3][asked++] ?? 3}`;
    const target = threeNodes(() => servers[1]!.port);
    const { failure, finals, verdict } = await lastReads('tables', target, 20_000, new TablesWorkload());
    expect(failure).toBe('');
    const round = ['node:1 ok', 'node:2 ok', 'node:3 ok'];
    expect(finals).toEqual(['node:1 ok', 'node:2 fail', 'node:2 ok', 'node:3 ok', ...round]);
    expect(verdict).toMatchObject({ valid: false, counts: { diverged: 2 } });
    expect(verdict?.anomalies[0]?.message).toBe('table bank: its checksum is 6 at node:3, 5 at node:1');
  });
});
