// Measures the rows of one group in one round.

import { reasonOf } from '../../../base/errors.ts';
import type { Group, Row, Side } from './job.ts';
import type { Cost, Outcome, Sample } from './results.ts';
import type { Bed, SetUp, Site } from './site.ts';

const USUAL_LIMIT = 1.3;

export type Measured = Omit<Sample, 'commit' | 'run'>;
type Result = Cost | Readonly<{ error: string }>;
/** One side at one of the sizes that were asked for. */
type Step = Readonly<{ row: Row; side: Side; scale: number }>;

const sizeOf = ({ size: [count] }: Row, scale: number): number => Math.ceil(Number((count * scale).toPrecision(12)));

/**
 * Yields each row as soon as both of its sides are measured. Only one set-up runs at a time, because an idle cluster
 * would slow its peer. A machine's speed drifts, so every second round takes the set-ups and the sides in the opposite
 * order.
 */
export async function* measureGroup(
  bed: Bed,
  group: Group,
  scales: readonly number[],
  round: number,
): AsyncGenerator<Measured> {
  const sidesOf = ({ ours, peer }: Row): readonly Side[] => (round % 2 === 1 ? [peer, ours] : [ours, peer]);
  const rowsBySide = new Map<Side, Row>();
  for (const row of group.rows) for (const side of sidesOf(row)) rowsBySide.getOrInsert(side, row);
  const steps = scales.flatMap((scale) => [...rowsBySide].map(([side, row]) => ({ row, side, scale })));
  const done: (Step & Readonly<{ result: Result }>)[] = [];
  for (const [setUp, own] of Map.groupBy(steps, ({ side }) => side.setUp)) {
    for await (const step of measureSteps(bed, group, setUp, own)) {
      done.push(step);
      const resultOf = (side: Side) => done.find((each) => each.side === side && each.scale === step.scale)?.result;
      for (const row of group.rows.filter((each) => sidesOf(each).includes(step.side))) {
        const [ours, peer] = [resultOf(row.ours), resultOf(row.peer)];
        if (ours !== undefined && peer !== undefined) yield measuredOf(row, step.scale, ours, peer);
      }
    }
  }
}

/** A step that fails does not stop the others. If the set-up does not start, all of its steps fail. */
async function* measureSteps(bed: Bed, group: Group, setUp: SetUp<Site>, steps: readonly Step[]) {
  console.error(`${group.name}: starting ${setUp.name}.`);
  await using cleanUp = new AsyncDisposableStack();
  const started = (async (): Promise<Site> => {
    const site = cleanUp.adopt(await setUp.start(bed), (each) => each[Symbol.asyncDispose]().catch(console.error));
    await group.warmUp?.(site);
    return site;
  })();
  const attempt = async ({ row, side, scale }: Step): Promise<Result> => {
    try {
      const site = await started;
      const cost = await side.measure(site, sizeOf(row, scale));
      await site.requireUnharmed();
      return cost;
    } catch (error) {
      return { error: reasonOf(error) };
    }
  };
  if (group.rehearses) for (const step of steps.filter(({ scale }) => scale === steps[0]?.scale)) await attempt(step);
  for (const step of steps) {
    const result = await attempt(step);
    const said = 'error' in result ? `failed: ${result.error}` : `${result.seconds.toFixed(2)} s`;
    console.error(`  ${step.row.job}, ${step.side.name}, ${sizeOf(step.row, step.scale)}: ${said}`);
    yield { ...step, result };
  }
}

function measuredOf(row: Row, scale: number, ours: Result, peer: Result): Measured {
  const outcomeOf = (result: Result): Outcome =>
    'error' in result ? result : { value: result[row.figure ?? 'seconds']!, addedMib: result.addedMib };
  return {
    job: row.job,
    way: row.ours.name,
    peerName: row.peer.name,
    size: sizeOf(row, scale),
    units: { size: row.size[1], value: row.figure === undefined ? 's' : 'ms/MB' },
    limit: row.limit ?? USUAL_LIMIT,
    ours: outcomeOf(ours),
    peer: outcomeOf(peer),
  };
}
