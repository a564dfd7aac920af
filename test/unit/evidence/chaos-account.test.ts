import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { gapsByKind, Timeline } from '../../../chaos/report/timeline.ts';
import { type Summary, summarize } from '../../../chaos/run/summary.ts';
import { accountOf, chaosTable, paired } from '../../evidence/chaos-account.ts';

/** A run of ten minutes in which mysqld was killed as often as there are gaps (seconds). */
function run(target: string, gaps: readonly number[], more: Partial<Summary> = {}): Summary {
  const faults = gaps.map((_, i) => ({
    id: i,
    kind: 'kill-mysqld',
    detail: '',
    beginMs: 100_000 * i,
    endMs: 100_000 * i,
  }));
  const silences = gaps.map((gap, i) => ({ fromMs: 100_000 * i, toMs: 100_000 * i + gap * 1000 }));
  return {
    header: { type: 'history', version: 1, seed: 1, target, startedAt: '' },
    verdicts: [
      {
        workload: 'append',
        checks: '',
        valid: true,
        unchecked: [],
        operations: { ok: 1000, fail: 20, info: 3 },
        counts: { G1a: 2, 'lost-update': 7 },
        anomalies: [
          { kind: 'lost-update', violation: false, message: '' },
          ...(more.ok === false ? [{ kind: 'G1a', violation: true, message: '' }] : []),
        ],
        notes: {},
      },
    ],
    timeline: {
      ...new Timeline().summary(),
      durationMs: 600_000,
      acknowledgedWrites: 500,
      unknownWrites: 3,
      gapsByKind: gapsByKind(faults, silences),
    },

    ok: true,
    interrupted: false,
    found: [],
    injected: { 'kill-mysqld': gaps.length },
    notMade: {},
    help: [],
    notes: [],
    ...more,
  };
}

it('a run is recorded with all that is asked of it later', () => {
  expect(accountOf(run('docker', [3, 1, 2], { ok: false, found: ['not well'] }))).toEqual({
    target: 'docker',
    ok: false,
    minutes: 10,
    acknowledgedWrites: 500,
    unknownWrites: 3,
    helped: 0,
    operations: { append: { ok: 1000, fail: 20, info: 3 } },
    anomalies: { append: { G1a: 2, 'lost-update': 7 } },
    violations: { 'append: G1a': 2 },
    found: ['not well'],
    injected: { 'kill-mysqld': 3 },
    gapsMs: { 'kill-mysqld': [1000, 2000, 3000] },
  });
});

it('runs are summed up, one target beside the other', () => {
  const bad = { ok: false, found: ['not | well'] };
  const ours = [run('docker', [1, 2]), run('docker', [9, 3, 1], bad), run('docker', [], bad)].map(accountOf);
  const peer = [accountOf(run('peer', [], { help: ['1.0 s: it was bootstrapped'] }))];
  expect(
    chaosTable(
      new Map([
        ['ours', ours],
        ['peer', peer],
      ]),
    ).split('\n'),
  ).toEqual([
    '| | ours | peer |',
    '|---|---|---|',
    '| runs, minutes | 3, 30 | 1, 10 |',
    '| operations ok / failed / unknown | 3,000 / 60 / 9 | 1,000 / 20 / 3 |',
    '| writes acknowledged / unknown | 1,500 / 9 | 500 / 3 |',
    '| anomalies | append: G1a 4 in 2 runs | none |',
    '| what else was found | not / well (2 times) | nothing |',
    '| an operator had to help | 0 | 1 |',
    '| faults | 5 | 0 |',
    '| **without an acknowledged write** | **times: median / worst** | **times: median / worst** |',
    '| kill-mysqld | 5: 2.0 / 9.0 s |  |',
  ]);
});

it('a recorded history has all that the table shows', async () => {
  const file = fileURLToPath(new URL('../../fixtures/chaos-history.jsonl.gz', import.meta.url));
  const account = accountOf(await summarize(file));
  expect(account).toMatchObject({ ok: true, found: [], target: 'machine', helped: 0 });
  const table = chaosTable(new Map([['recorded', [account]]]));
  expect(table).toMatch(/^\| kill-node \| 1: \d+\.\d \/ \d+\.\d s \|$/m);
  expect(table).toMatch(/^\| operations ok \/ failed \/ unknown \| [\d,]+ \/ \d+ \/ \d+ \|$/m);
});

it('only seeds that both have run are compared, each by its last run, whatever that found', () => {
  const line = (piece: string, seed: number, ok: boolean, detail = '{}') => {
    return { piece, seed, ok, detail, commit: '', units: 5, startedAt: '', durationMs: 0 };
  };
  const ours = [line('ours', 1, true), line('ours', 1, false), line('ours', 2, true), line('ours', 3, true)];
  const theirs = [line('peer', 1, true), line('peer', 2, false, 'exit 2: no image'), line('peer', 4, true)];
  expect(paired(ours, theirs)).toEqual([ours[1], theirs[0]]);
});
