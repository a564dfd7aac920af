import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import type { HistoryEvent, HistoryHeader } from '../../../chaos/history/event.ts';
import { HistoryWriter } from '../../../chaos/history/write.ts';
import { inAWord, type Summary, summarize, summaryText } from '../../../chaos/report/summary.ts';
import { inflict } from '../../../chaos/run/inflict.ts';
import { runChaos } from '../../../chaos/run/run.ts';
import { kindsOf, type Planned } from '../../../chaos/run/schedule.ts';
import { type ChaosTarget, type Means, NotNow, type PortKind } from '../../../chaos/target/target.ts';
import { FakeMysql } from '../../support/fakes/fake-mysql.ts';

const dir = mkdtempSync(join(tmpdir(), 'phx-summary-'));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
let files = 0;
const newFile = (): string => join(dir, `${files++}.jsonl`);

const HEADER = { type: 'history', version: 1, seed: 1, target: 'fake', startedAt: '' } as const;

/** Summarizes a history in which each [workload, f, value, outcome] runs in turn through a read-write port. */
async function summaryOf(
  given: readonly string[] | HistoryHeader,
  operations: readonly (readonly [string, string, unknown, 'ok' | 'fail'])[],
  ...more: readonly HistoryEvent[]
): Promise<Summary> {
  const header = 'type' in given ? given : { ...HEADER, workloads: given };
  const lines = operations.flatMap(([workload, f, value, outcome], i) =>
    ['invoke', outcome].map((type, end) => ({
      type,
      process: i,
      time: 10 * i + end,
      workload,
      f,
      value,
      port: 'rw:1',
    })),
  );
  const file = newFile();
  writeFileSync(file, [header, ...lines, ...more].map((line) => JSON.stringify(line)).join('\n'));
  return await summarize(file);
}

const REGISTER = [
  ['register', 'write', [1, 7], 'ok'],
  ['register', 'read', [1, 7], 'ok'],
] as const;

describe('a run is green only if everything was checked', () => {
  it('which it was', async () => {
    const summary = await summaryOf(['register'], REGISTER);
    expect([summary.ok, inAWord(summary)]).toEqual([true, 'nothing found']);
  });

  it.each<readonly [string, Parameters<typeof summaryOf>[1], string]>([
    ['asked for nothing', [], 'it asked for nothing'],
    [
      'read nothing',
      [
        ['bank', 'open', [1, 5], 'ok'],
        ['bank', 'transfer', [0, 0, 1], 'ok'],
      ],
      'no read was answered',
    ],
    [
      'wrote nothing',
      [
        ['bank', 'open', [1, 5], 'ok'],
        ['bank', 'read', [5], 'ok'],
      ],
      'no write was acknowledged',
    ],
    ['always failed', [['bank', 'transfer', [0, 0, 1], 'fail']], 'no write was acknowledged'],
  ])('not if one workload %s', async (_, operations, why) => {
    const summary = await summaryOf(['register', 'bank'], [...REGISTER, ...operations]);
    expect([summary.ok, inAWord(summary)]).toEqual([false, 'not everything was checked']);
    expect(summary.verdicts).toMatchObject([
      { workload: 'bank', valid: null },
      { workload: 'register', valid: true },
    ]);
    expect(summaryText(summary)).toContain(`not checked: ${why}`);
  });

  it.each([
    [['rw'], true, []],
    [['rw', 'ro', 'third'], false, ['no answer through any ro port', 'no answer through any third port']],
  ])('not if one of its kinds of ports was dead (%j)', async (ports, ok, unchecked) => {
    const header = { ...HEADER, workloads: ['register'], ports: { register: ports } };
    const summary = await summaryOf(header, REGISTER);
    expect(summary).toMatchObject({ ok, verdicts: [{ workload: 'register', unchecked }] });
  });

  it('and not if it was interrupted, which --check says as well', async () => {
    const summary = await summaryOf(['register'], REGISTER, { type: 'end', time: 99, interrupted: true });
    expect([summary.ok, inAWord(summary)]).toEqual([false, 'interrupted']);
    expect((await summaryOf(['register'], REGISTER, { type: 'end', time: 99, interrupted: false })).ok).toBe(true);
  });

  it('not if the workload is unknown, or there was none', async () => {
    expect((await summaryOf([], [...REGISTER, ['queue', 'push', 1, 'ok']])).ok).toBe(false);
    expect(await summaryOf([], [])).toMatchObject({ ok: false, found: ['no operation at all: nothing was checked'] });
  });
});

function targetWith(means: Means): ChaosTarget {
  return {
    name: 'fake',
    credentials: { user: '', password: '' },
    means,
    endpoints: () => [],
    heal: async () => {},
    view: async () => ({
      master: 1,
      epoch: 1,
      nodes: [1, 2, 3].map((id) => ({ id, well: true, state: 'slave', executed: '' })),
    }),
  };
}

async function faults(kinds: readonly string[], means: Means): Promise<Summary> {
  const file = newFile();
  const header = { seed: 1, target: 'fake', startedAt: '', kinds: [...kinds, 'clock-back'] };
  const writer = new HistoryWriter(file, header, () => {});
  const schedule = kinds.map(
    (kind, i): Planned => ({ id: i + 1, kind, beginMs: i, endMs: i + 1, who: 'any', draw: i }),
  );
  await inflict({ target: targetWith(means), schedule, writer, say: () => {} });
  writer.write({ type: 'help', time: 2e9, text: 'node 1 was started by hand' });
  for (const [i, [workload, f, value]] of REGISTER.entries()) {
    const event = { process: i, workload, f, value, port: 'rw:1' };
    for (const type of ['invoke', 'ok'] as const) writer.write({ type, time: writer.now(), ...event });
  }
  await writer.close();
  return await summarize(file);
}

const fails = (error: Error) => async (): Promise<never> => {
  throw error;
};

describe('faults that were asked for', () => {
  it('and were not possible at the time are listed with the reason', async () => {
    const means: Means = {
      signal: async (_, kind) => kind !== 'monitor',
      switchover: fails(new NotNow('there is no master')),
    };
    const summary = await faults(['kill-agent', 'kill-monitor', 'switchover'], means);
    expect(summary).toMatchObject({ ok: true, found: [], injected: { 'kill-agent': 1 } });
    expect(summary.notMade).toEqual({
      'kill-monitor': expect.stringMatching(/^node \d has no monitor to signal now$/),
      switchover: 'there is no master',
      'clock-back': 'its turn did not come',
    });
    expect(summaryText(summary)).toContain('switchover: there is no master');
    expect(summary.help).toEqual(['2.0 s: node 1 was started by hand']);
  });

  it.each<readonly [string, Means, string]>([
    [
      'could not be made',
      { restartAll: async () => {}, cut: fails(new Error('no iptables')) },
      'fault 2, partition-node, could not be made: no iptables',
    ],
    [
      'could not be ended',
      {
        restartAll: async () => {},
        cut: async (cuts) => (cuts.length === 0 ? await fails(new Error('stuck'))() : undefined),
      },
      'fault 2, partition-node, could not be ended: stuck',
    ],
    [
      'were none of them made',
      { cut: fails(new NotNow('no')), restartAll: fails(new NotNow('no')) },
      'none of 2 faults was made',
    ],
  ])('and %s fail the run', async (_, means, text) => {
    expect(await faults(['restart-all', 'partition-node'], means)).toMatchObject({ ok: false, found: [text] });
  });

  it('and were not reached in an interrupted run do not count as injected', async () => {
    await using server = await FakeMysql.listen(() => []);
    const { host, port } = server;
    const endpoints = (kind: PortKind) => [1, 2, 3].map((node) => ({ node, kind, host, port }));
    const target = { ...targetWith({ restartAll: async () => {} }), endpoints };
    const options = {
      seed: 1,
      leaseMs: 3000,
      durationMs: 60_000,
      out: join(dir, 'interrupted'),
      commit: '',
      say: () => {},
    };
    const summary = await runChaos({ ...options, target, kinds: kindsOf('restart-all'), signal: AbortSignal.abort() });
    expect(summary).toMatchObject({ ok: false, interrupted: true, injected: {} });
  });

  it('and are all impossible are refused before anything is done', async () => {
    const out = join(dir, 'refused');
    const options = { seed: 1, leaseMs: 3000, durationMs: 1000, out, commit: '', say: () => {} };
    const run = runChaos({ ...options, target: targetWith({}), kinds: kindsOf('clock') });
    await expect(run).rejects.toThrow('fake supports none of the requested faults');
    expect(existsSync(out)).toBe(false);
  });
});
