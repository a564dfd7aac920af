import { setTimeout as pause } from 'node:timers/promises';
import { Injector } from '../../chaos/run/inject.ts';
import { untilWell } from '../../chaos/run/run.ts';
import { Link, StepFailed } from '../../chaos/target/link.ts';
import type { ChaosTarget } from '../../chaos/target/target.ts';
import { DATABASE } from '../../chaos/workloads/workload.ts';
import { eventually } from '../support/wait.ts';
import { longestGap } from '../support/workloads/writers.ts';
import type { FailingRig } from './rigs/rig.ts';

/** The faults that are done to the master, by their names in chaos/run/fault.ts. Killed processes restart at once. */
export const FAULTS: Readonly<Record<string, string>> = {
  'term-mysqld': "SIGTERM to the master's mysqld",
  'kill-mysqld': "kill -9 of the master's mysqld",
  'pause-node': "the master's node freezes",
};

/** The pause between two attempts of a client, which limits the precision of a gap. */
const PACE_MS = 20;
const LOOK_MS = 250;
const WAIT_MS_MAX = 60_000;
/** This many writes must be acknowledged before a fault, and again afterwards before the gap counts as over. */
const STEADY_WRITES = 50;

/**
 * Does each of FAULTS once to a healthy, lightly loaded cluster. Returns for each the longest time without an
 * acknowledged write, in milliseconds. Throws if no new master follows.
 */
export async function measureGaps({ start, port }: FailingRig): Promise<Record<string, number>> {
  await using target = await start();
  await createTable(target);
  const acks: number[] = [];
  const over = new AbortController();
  const { nodes } = await target.view();
  const clients = nodes.map(({ id }) => write(new Link(target, port, id, [], DATABASE), acks, over.signal));
  const gapsMs: Record<string, number> = {};
  try {
    for (const kind of Object.keys(FAULTS)) gapsMs[kind] = await gapAt(kind, target, acks);
  } finally {
    over.abort();
    await Promise.all(clients);
  }
  return gapsMs;
}

async function createTable(target: ChaosTarget): Promise<void> {
  const link = new Link(target, 'rw', 0, []);
  await link.open();
  await link.query(`CREATE DATABASE IF NOT EXISTS ${DATABASE}`, [], 'commit');
  await link.query(
    `CREATE TABLE IF NOT EXISTS ${DATABASE}.written (id BIGINT AUTO_INCREMENT PRIMARY KEY)`,
    [],
    'commit',
  );
  link.drop();
}

/** Adds the time of each acknowledgement to `acks`. */
async function write(link: Link, acks: number[], over: AbortSignal): Promise<void> {
  while (!over.aborted) {
    try {
      await link.open();
      await link.query('INSERT INTO written VALUES ()', [], 'commit');
      acks.push(performance.now());
    } catch (error) {
      if (!(error instanceof StepFailed)) throw error;
    }
    await pause(PACE_MS);
  }
  link.drop();
}

async function gapAt(kind: string, target: ChaosTarget, acks: readonly number[]): Promise<number> {
  const steady = async (): Promise<void> => {
    const wanted = acks.length + STEADY_WRITES;
    await eventually(`${kind}: writes are acknowledged`, () => acks.length >= wanted, { limitMs: WAIT_MS_MAX });
  };
  const unwell = await untilWell(target, WAIT_MS_MAX);
  if (unwell !== '') throw new Error(`not well before ${kind}: ${unwell}`);
  await steady();
  const { epoch } = await target.view();
  const lastBefore = acks.length - 1;
  const fault = await new Injector(target).begin({ id: 1, kind, who: 'master', draw: 1, beginMs: 0, endMs: 0 });
  try {
    await eventually(`${kind}: a new master`, async () => (await target.view()).epoch > epoch, {
      limitMs: WAIT_MS_MAX,
      everyMs: LOOK_MS,
    });
    await steady();
    return Math.round(longestGap(acks.slice(lastBefore)));
  } finally {
    await fault.end();
  }
}
