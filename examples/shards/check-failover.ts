// Kills a shard's master while transfers between the shards are running, and checks the accounts afterwards.

import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { allPids } from '../../observe/pids/pids-file.ts';
import type { NodeState } from '../../observe/status/status.ts';
import type { LocalShards } from './local-shards.ts';
import { until, WAIT_MS } from './poll.ts';
import { ACCOUNTS, DATABASE, FIRST_BALANCE, type Placement } from './shop.ts';
import { type Row, sql } from './sql.ts';
import { Transfers } from './transfers.ts';

const CLIENTS = 6;
/** This many transfers are acknowledged before the kill, and again after the failover. */
const STEADY = 30;
/** Only the transfers within one shard use the accounts above this, so a prepared transfer cannot block them. */
const SHARED_ACCOUNTS = ACCOUNTS - 4;

export type Victim = 'mysqld' | 'node';
export type Failover = Readonly<{ transfers: number; failed: number; gapMs: number; writesElsewhere: number }>;

/** There must be two shards, of which one has the even accounts and the other the odd ones. */
export async function checkFailover(local: LocalShards, hit: Placement, victim: Victim): Promise<Failover> {
  const elsewhere = SHARED_ACCOUNTS + 1 + hit.remainder;
  const pair = (): number => 2 * randomInt(SHARED_ACCOUNTS / 2);
  const across = new Transfers(local.login, CLIENTS, () => [pair() + 1, pair() + 2]);
  const within = new Transfers(local.login, 1, () => [elsewhere, elsewhere + 2]);
  let beforeKill = 0;
  try {
    await across.untilMore(STEADY);
    beforeKill = across.acknowledged.size - 1;
    const epoch = await killMaster(local, hit, victim);
    await until(`shard ${hit.name} has a new master`, WAIT_MS, async () => {
      const status = await local.status(hit);
      return status.epoch > epoch && status.master !== null;
    });
    await across.untilMore(STEADY);
  } finally {
    await Promise.all([across.stop(), within.stop()]);
  }
  const [from, to] = longestPause([...across.acknowledged.values()].slice(beforeKill));
  const writesElsewhere = [...within.acknowledged.values()].filter((time) => time > from && time < to).length;
  assert.deepEqual(within.errors, [], `Transfers on the other shard failed: ${within.errors[0]}`);
  assert.ok(writesElsewhere > 0, 'The other shard took no writes during the failover.');
  await checkAccounts(local, [...across.acknowledged.keys(), ...within.acknowledged.keys()]);
  return { transfers: across.acknowledged.size, failed: across.errors.length, gapMs: to - from, writesElsewhere };
}

/** Sends SIGKILL at a moment when the master has a prepared XA transaction, and returns the master's epoch. */
async function killMaster(local: LocalShards, shard: Placement, victim: Victim): Promise<number> {
  const { nodes, master, epoch } = await local.status(shard);
  const { pids } = nodes.find(({ id }) => id === master) as NodeState;
  const root = await local.root(shard);
  await until('a transfer is prepared', WAIT_MS, async () => (await sql(root, 'XA RECOVER')).length > 0);
  assert.ok(pids.mysqld !== null, "The master's mysqld does not run.");
  for (const pid of victim === 'mysqld' ? [pids.mysqld] : allPids(pids)) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It has already died with its supervisor.
    }
  }
  return epoch;
}

function longestPause(times: readonly number[]): readonly [from: number, to: number] {
  const pauses = times.slice(1).map((time, i) => [times[i] as number, time] as const);
  return pauses.reduce((longest, next) => (next[1] - next[0] > longest[1] - longest[0] ? next : longest));
}

/** Reads the shards without the engine. Only the engine ends the prepared transactions. */
export async function checkAccounts(local: LocalShards, acknowledged: readonly number[]): Promise<void> {
  const onAllShards = async (query: string): Promise<readonly Row[]> => {
    const ask = async (shard: Placement) => sql({ ...(await local.root(shard)), database: DATABASE }, query);
    return (await Promise.all(local.shards.map(ask))).flat();
  };
  await until('no transaction is prepared', WAIT_MS, async () => (await onAllShards('XA RECOVER')).length === 0);
  const sum = (rows: readonly Row[], column: string): number => rows.reduce((n, row) => n + Number(row[column]), 0);
  const accounts = await onAllShards('SELECT id, balance FROM accounts');
  assert.equal(sum(accounts, 'balance'), ACCOUNTS * FIRST_BALANCE, 'The total of all accounts has changed.');
  const entries = await onAllShards('SELECT transfer, account_id, amount FROM entries');
  const byTransfer = Map.groupBy(entries, (entry) => entry['transfer']);
  for (const [id, halves] of byTransfer) assert.equal(halves.length, 2, `Only half of transfer ${id} was committed.`);
  for (const id of acknowledged) assert.ok(byTransfer.has(id), `Transfer ${id} was acknowledged and is lost.`);
  const byAccount = Map.groupBy(entries, (entry) => entry['account_id']);
  for (const { id, balance } of accounts) {
    assert.equal(balance, FIRST_BALANCE + sum(byAccount.get(id) ?? [], 'amount'), `Account ${id} has a wrong balance.`);
  }
  await local.caughtUp();
  for (const shard of local.shards) {
    for (const { id } of (await local.status(shard)).nodes) {
      const setAside = readdirSync(join(shard.dir, `node-${id}`)).filter((name) => name.startsWith('mysql.set-aside'));
      assert.deepEqual(setAside, [], `Node ${id} of shard ${shard.name} diverged and was re-cloned.`);
    }
  }
}
