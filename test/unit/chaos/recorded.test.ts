import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { Judge } from '../../../chaos/checkers/judge.ts';
import type { Verdict } from '../../../chaos/checkers/verdict.ts';
import type { Operation } from '../../../chaos/history/event.ts';
import { listenTo } from '../../../chaos/history/read.ts';
import { judgeFile } from './judge-file.ts';

/**
 * The first 22 seconds of `npm run chaos -- --seed 2` on a real cluster. They include a switchover and the kill of a
 * whole node under load.
 */
const FILE = fileURLToPath(new URL('../../fixtures/chaos-history.jsonl.gz', import.meta.url));

/** Judges the recorded history after passing each operation through `change`. */
async function judged(change: (operation: Operation, i: number) => Operation | null): Promise<Record<string, Verdict>> {
  const judge = new Judge();
  let i = 0;
  const operation = (each: Operation): void => {
    i += 1;
    const changed = change(each, i);
    if (changed !== null) judge.add(changed);
  };
  await listenTo(gunzipSync(readFileSync(FILE)).toString().split('\n'), { operation });
  return Object.fromEntries(judge.finish().map((verdict) => [verdict.workload, verdict]));
}

describe('a history recorded on a real cluster', () => {
  it('is valid', async () => {
    const verdicts = await judgeFile(FILE);
    expect(verdicts.map(({ workload, valid }) => [workload, valid])).toEqual(
      ['append', 'append-rr', 'bank', 'register', 'session'].map((workload) => [workload, true]),
    );
    for (const { operations } of verdicts) expect(operations.ok).toBeGreaterThan(50);
  });

  it('would be invalid if the answers of replicas had come from a master', async () => {
    const verdicts = await judged((each) => ({ ...each, port: each.port.replace('ro:', 'rw:') }));
    for (const name of ['append', 'append-rr']) expect(verdicts[name]?.counts['stale-read'], name).toBeGreaterThan(0);
  });

  it('would be invalid if an acknowledged transaction had been undone', async () => {
    const isAppend = ({ workload, outcome, input }: Operation): boolean =>
      workload === 'append' && outcome === 'ok' && (input as string[][]).some(([f]) => f === 'append');
    const verdicts = await judged((each, i) => (isAppend(each) && i % 50 === 0 ? { ...each, outcome: 'fail' } : each));
    expect(verdicts['append']?.counts['G1a']).toBeGreaterThan(0);
  });

  it('would be invalid if money had been created', async () => {
    const verdicts = await judged((each) => {
      if (each.workload !== 'bank' || each.f !== 'read' || each.outcome !== 'ok') return each;
      return { ...each, output: (each.output as number[]).map((balance, i) => (i === 3 ? balance + 1 : balance)) };
    });
    expect(verdicts['bank']?.counts['wrong-total']).toBeGreaterThan(0);
  });

  it('would be invalid if an acknowledged register write had come late', async () => {
    const verdicts = await judged((each) =>
      each.workload === 'register' && each.f === 'write' && each.outcome === 'ok'
        ? { ...each, invoked: each.completed, completed: each.completed + 1 }
        : each,
    );
    expect(verdicts['register']?.counts['not-linearizable']).toBeGreaterThan(0);
  });
});
