// An event that falls due in a change of master runs once, or `phxsql events` names it.

import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MergedEntry } from '../../../observe/journal/merge.ts';
import { TestCluster } from '../../support/cluster.ts';
import { count, EXTRA } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

const LAST_RECORD = '(SELECT * FROM mysql.phxsql_event_scheduler ORDER BY id DESC LIMIT 1) AS last';
const EVENTS = count(400, 32);
/** The events are due in this many consecutive seconds. */
const SECONDS = count(12, 8);

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start();
});
afterAll(() => cluster?.destroy());

const now = (): number => Math.floor(Date.now() / 1000);
const until = (second: number): Promise<unknown> => eventually('that second', () => now() >= second);
const sql = async <T>(text: string): Promise<T[]> => await cluster.sql<T>((await cluster.master()).rw, text);

/** Creates daily events, of which half are due for the first time, and returns when each is due. */
async function createEvents(schema: string): Promise<ReadonlyMap<string, number>> {
  const names = Array.from({ length: EVENTS }, (_, i) => `${schema}.e${i}`);
  await sql(`CREATE DATABASE ${schema}; CREATE TABLE ${schema}.runs (id SERIAL PRIMARY KEY, name TEXT)`);
  const began = Date.now();
  const body = (name: string): string => `DO INSERT INTO runs (name) VALUES ('${name}')`;
  await sql(names.map((name) => `CREATE EVENT ${name} ON SCHEDULE AT '2037-01-01' ${body(name)}`).join(';'));
  await cluster.converged();
  // Setting the schedules takes about as long as creating the events did.
  const first = now() + 1 + Math.ceil((Date.now() - began) / 1000);
  const dueOf = (i: number): number => first + Math.floor((i * SECONDS) / EVENTS);
  const schedule = (i: number): string => `EVERY 1 DAY STARTS FROM_UNIXTIME(${dueOf(i) - (i % 2) * 86_400})`;
  await sql(
    `SET time_zone = '+05:30'; ${names.map((name, i) => `ALTER EVENT ${name} ON SCHEDULE ${schedule(i)}`).join(';')}`,
  );
  const dueTimes = new Map(names.map((name, i) => [name, dueOf(i)] as const).filter(([, due]) => due > now()));
  await until(first - 1);
  return dueTimes;
}

async function named(outcome: string): Promise<readonly string[]> {
  const entries = JSON.parse(await cluster.cli(['events', '--json', '--kind', 'scheduler'])) as MergedEntry[];
  return entries.flatMap(({ facts }) => (facts['outcome'] === outcome ? (facts['events'] as string[]) : []));
}

/** Those that were due after `certainAfter` have to run. The others may be named instead. */
async function expectOnceOrNamed(
  schema: string,
  dueTimes: ReadonlyMap<string, number>,
  certainAfter: number,
): Promise<void> {
  await until(Math.max(...dueTimes.values()));
  const { epoch } = await cluster.status();
  await eventually('all events have run or are named', async () => {
    expect(await sql(`SELECT epoch, state FROM ${LAST_RECORD}`)).toEqual([{ epoch, state: 'running' }]);
    const doubtful = await named('doubtful');
    const runs = (await sql<{ name: string }>(`SELECT name FROM ${schema}.runs`)).map(({ name }) => name);
    const skipped = [...dueTimes].filter(([name]) => !runs.includes(name));
    expect(skipped.filter(([name, due]) => due > certainAfter || !doubtful.includes(name)).join(' ')).toBe('');
    return true;
  });
  expect(await sql(`SELECT name FROM ${schema}.runs GROUP BY name HAVING COUNT(*) > 1`)).toEqual([]);
  await sql(`DROP DATABASE ${schema}`);
}

/** Holds a switchover in its drain for three seconds. It is undone if the successor cannot apply the last commit. */
async function slowSwitchover(schema: string, isUndone: boolean): Promise<number> {
  const master = await cluster.healthyMaster();
  const [successor] = await cluster.replicas();
  using sessions = new DisposableStack();
  const client = sessions.adopt(await cluster.connect(master.rw), (each) => each.destroy());
  const blocker = sessions.adopt(await cluster.admin(successor!.id), (each) => each.destroy());
  await client.query(`BEGIN; INSERT INTO ${schema}.runs (name) VALUES ('the client')`);
  const switchover = ['switchover', String(successor!.id), '--drain', '30s', '--timeout', '60', '--json'];
  const switching = isUndone ? cluster.refused(...switchover) : cluster.cli(switchover);
  const stoppedAt = await eventually('the scheduler has stopped', async () => {
    const stopped = `SELECT since FROM ${LAST_RECORD} WHERE state = 'stopped'`;
    return (await cluster.adminQuery<{ since: number }>(master.id, stopped))[0]?.since;
  });
  // The agent may log the state of an ended event at any time. The successor has to be compared after such DDL.
  await cluster.adminQuery(master.id, `CREATE EVENT ${schema}.late ON SCHEDULE AT '2037-01-01' DO DO 1`);
  await until(stoppedAt + 3);
  if (isUndone) await blocker.query(`LOCK TABLES ${schema}.runs READ`);
  await client.query('COMMIT');
  expect(await switching).toMatch(isUndone ? /"result": ?"refused"/ : /"result": ?"done"/);
  return stoppedAt;
}

test('events that are due during the drain run on the successor', async () => {
  const dueTimes = await createEvents('moved');
  await sql('CREATE EVENT moved.endless ON SCHEDULE EVERY 1 DAY DO DO SLEEP(600)');
  const [first, later] = [now() + 1, now() + 4];
  const preserved = {
    ended: `EVERY 1 DAY STARTS FROM_UNIXTIME(${first}) ENDS FROM_UNIXTIME(${first + 3600})`,
    done: `AT FROM_UNIXTIME(${first})`,
    once: `AT FROM_UNIXTIME(${later})`,
  };
  for (const [name, schedule] of Object.entries(preserved)) {
    await sql(`CREATE EVENT moved.${name} ON SCHEDULE ${schedule} ON COMPLETION PRESERVE
      DO INSERT INTO runs (name) VALUES ('moved.${name}')`);
  }
  await until(first + 1);
  await expectOnceOrNamed('moved', new Map([...dueTimes, ['moved.once', later]]), await slowSwitchover('moved', false));
  expect(await named('running')).toContain('moved.endless');
});

test('they run on the master if the switchover is undone', async () => {
  const dueTimes = await createEvents('undone');
  await expectOnceOrNamed('undone', dueTimes, await slowSwitchover('undone', true));
});

test('a switchover may come while the last one is still enabling the events', EXTRA, async () => {
  const dueTimes = await createEvents('twice');
  for (let i = 0; i < 2; i += 1) await eventually('a switchover', () => cluster.cli(['switchover']));
  await expectOnceOrNamed('twice', dueTimes, now());
});

test('after a crash, they run or are named', async () => {
  const dueTimes = await createEvents('crashed');
  const { master, epoch } = await cluster.healthy();
  await sql(`CREATE EVENT crashed.begun ON SCHEDULE AT NOW()
    DO BEGIN INSERT INTO runs (name) VALUES ('crashed.begun'); DO SLEEP(600); END`);
  await eventually('its row', async () => (await sql("SELECT 1 FROM crashed.runs WHERE name = 'crashed.begun'"))[0]);
  await until(Math.min(...dueTimes.values()) + 1);
  await cluster.killNode(master as number);
  const since = await eventually('the next scheduler', async () => {
    const [row] = await sql<{ since: number }>(`SELECT since FROM ${LAST_RECORD} WHERE epoch > ${epoch}`);
    return row?.since;
  });
  await expectOnceOrNamed('crashed', dueTimes, since);
  expect(await named('doubtful')).toContain('crashed.begun');
});
