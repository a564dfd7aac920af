// Lists the figures of `npm run bench:size`, and their limits at the large size.

import { recoveryMsMax } from '../../../base/recovery-time.ts';
import { DEFAULT_LEASE } from '../../../base/timing.ts';
import type { Size } from '../../support/reference/shape.ts';

/** A limit is a number, or a multiple of the same figure at another size. */
type Limit = number | Readonly<{ times: number; of: Size }>;
type Target = Readonly<{ label: string; limit?: Limit }>;

const TWICE_EMPTY: Limit = { times: 2, of: 'empty' };
const LINEAR: Limit = { times: 12, of: 'usual' };
/** This is the recovery time of docs/SAFETY.md, without a round trip or a backlog. */
const RECOVERY_S = recoveryMsMax({ leaseMs: DEFAULT_LEASE.leaseMs, roundTripMs: 0, backlogMs: 0 }) / 1000;

const TARGETS = {
  idleMaster: { label: 'idle master, % of a core', limit: TWICE_EMPTY },
  idleReplica: { label: 'idle replica, % of a core', limit: TWICE_EMPTY },
  status: { label: '`status`, s', limit: TWICE_EMPTY },
  doctor: { label: '`doctor`, s', limit: LINEAR },
  medianPause: { label: 'median pause of five switchovers, s' },
  longestPause: { label: 'longest pause of them, s', limit: 3 },
  apply: { label: '`config apply` that restarts every mysqld, s' },
  killed: { label: 'mysqlds killed in that planned work', limit: 0 },
  failedRequests: { label: 'requests that failed in it', limit: 0 },
  crashPause: { label: "pause when the master's mysqld is killed, s", limit: RECOVERY_S },
  masterChanges: { label: 'changes of master then', limit: 1 },
  poolsBack: { label: 'time until every connection has served again, s' },
  stockRecovery: { label: "a stock server's start after it was killed, s" },
  stockPoolsBack: { label: 'time from then until every connection has served again, s' },
  start: { label: "a node's start, s", limit: LINEAR },
  startAll: { label: 'start of all nodes after they were killed, s', limit: LINEAR },
  stockStart: { label: "a stock server's start, s" },
  reclone: { label: 're-clone, s', limit: LINEAR },
  verify: { label: '`verify`, s', limit: LINEAR },
  backup: { label: 'backup, s', limit: LINEAR },
  restore: { label: 'restore, s', limit: LINEAR },
  passRestarts: { label: 'passes of the check that began anew after a switchover', limit: 0 },
  passHours: { label: 'a pass of the check at its rate, h', limit: 6 },
  ddlAlarm: { label: 'longest time from DDL that replicates wrongly to its alarm, s', limit: 60 },
  migration: { label: 'time of a migration of 1,000 tables, as a ratio to that without the check' },
  tablesBesideMigration: { label: 'tables that the pass compared during it and the next two minutes' },
  falseAlarms: { label: 'false alarms', limit: 0 },
} satisfies Record<string, Target>;

export type Figures = Partial<Record<keyof typeof TARGETS, number>>;

const cell = (value: number | undefined): string => (value === undefined ? '' : String(Number(value.toPrecision(3))));

/** Returns a Markdown table, and the labels of the limits that the large size has missed. */
export function judge(results: ReadonlyMap<Size, Figures>): Readonly<{ table: string; missed: readonly string[] }> {
  const heading = ['', ...results.keys(), 'limit'];
  const rows = [heading, heading.map(() => '---')];
  const missed: string[] = [];
  for (const [name, { label, limit }] of Object.entries(TARGETS) as [keyof Figures, Target][]) {
    const values = [...results.values()].map((figures) => figures[name]);
    if (values.every((value) => value === undefined)) continue;
    const base = typeof limit === 'object' ? results.get(limit.of)?.[name] : undefined;
    const most = typeof limit === 'object' ? base && base * limit.times : limit;
    if (most !== undefined && (results.get('large')?.[name] ?? 0) > most) missed.push(label);
    rows.push([label, ...values.map(cell), cell(most)]);
  }
  return { table: rows.map((row) => `| ${row.join(' | ')} |`).join('\n'), missed };
}
