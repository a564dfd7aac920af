import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { RecoveryChecker } from '../checkers/recovery/checker.ts';
import { HistoryWriter } from '../history/write.ts';
import { reportHtml } from '../report/html.ts';
import { type Summary, summarize } from '../report/summary.ts';
import { Link } from '../target/link.ts';
import type { ChaosTarget, ClusterView, Consistency, PortKind } from '../target/target.ts';
import { AppendWorkload } from '../workloads/append.ts';
import { BankWorkload } from '../workloads/bank.ts';
import { HEARTBEAT_TABLE, heartbeats } from '../workloads/heartbeat.ts';
import { InsertsWorkload } from '../workloads/inserts.ts';
import { RegisterWorkload } from '../workloads/register.ts';
import { SchemaWorkload } from '../workloads/schema.ts';
import { SessionWorkload } from '../workloads/session.ts';
import { TablesWorkload } from '../workloads/tables.ts';
import { VisibilityWorkload } from '../workloads/visibility.ts';
import { DATABASE, type Stage, type Workload } from '../workloads/workload.ts';
import { type FaultKind, possible } from './fault.ts';
import { inflict } from './inflict.ts';
import { planSchedule, QUIET_MS } from './schedule.ts';

// This file drives one chaos run, from creating its tables to writing its report.

export type RunOptions = Readonly<{
  target: ChaosTarget;
  kinds: readonly FaultKind[];
  seed: number;
  durationMs: number;
  /** The cluster's lease, on which its recovery time depends. */
  leaseMs: number;
  /** The folder for history.jsonl, report.html, verdict.json and the nodes' logs. It is created if it is missing. */
  out: string;
  commit: string;
  say: (line: string) => void;
  /** The average pause between two operations of a client. */
  paceMs?: number;
  /** The cluster's setting. Unless it is 'session', every read of a statement-aware port must be linearizable. */
  consistency?: Consistency | undefined;
  /** Ends the load early. The run still heals the cluster and judges the history. */
  signal?: AbortSignal;
}>;

const HEALED_MS_MAX = 180_000;
const WATCH_MS = 500;
const PROGRESS_MS = 10_000;
const PACE_MS = 40;
const LAST_READ_MS_MAX = 60_000;

export const workloads = (): readonly Workload[] => [
  new AppendWorkload('append', 4),
  new AppendWorkload('append-rr', 3),
  new RegisterWorkload(6),
  new BankWorkload(3),
  new InsertsWorkload(3),
  new SessionWorkload(2, 2),
  new SchemaWorkload(2),
  new TablesWorkload(),
];

/**
 * Runs the workloads under scheduled faults, heals everything, reads every node once more, and judges the history.
 *
 *     tables ─► clients ──────────────────────────────► stop ─► last reads ─► judge ─► report
 *                  └─► fault, fault, … ─► heal ─► well ──┘
 *
 * Throws CONFIG_INVALID if the target supports none of the requested faults, and UNAVAILABLE if the tables cannot be
 * created.
 */
export async function runChaos(options: RunOptions): Promise<Summary> {
  const { target, seed, durationMs, out, say } = options;
  const kinds = possible(options.kinds, target.means);
  const schedule = planSchedule({ seed, durationMs, kinds });
  const without = options.kinds.filter((kind) => !kinds.includes(kind)).map(({ name }) => name);
  if (without.length > 0) say(`not possible with ${target.name}: ${without.join(', ')}`);
  if (without.length > 0 && kinds.length === 0) {
    throw new PhxError('CONFIG_INVALID', `plan faults: ${target.name} supports none of the requested faults`, {
      hint: '--faults none for load alone',
    });
  }
  say(`seed ${seed}: ${schedule.length} faults in ${Math.round(durationMs / 1000)} s`);
  mkdirSync(out, { recursive: true });
  const history = join(out, 'history.jsonl');
  const counted = { ok: 0, fail: 0, info: 0 };
  const { consistency } = options;
  const visibility = consistency !== 'session' && has(target, 'third') ? [new VisibilityWorkload()] : [];
  const all: readonly Workload[] = [...workloads(), ...visibility];
  const header = {
    seed,
    target: target.name,
    startedAt: new Date().toISOString(),
    commit: options.commit,
    leaseMs: options.leaseMs,
    workloads: all.map(({ name }) => name),
    kinds: options.kinds.map(({ name }) => name),
    ports: Object.fromEntries(all.map(({ name, ports }) => [name, ports.filter((kind) => has(target, kind))])),
  };
  const recovery = new RecoveryChecker();
  const writer = new HistoryWriter(history, header, (event) => {
    recovery.event(event);
    const { type } = event;
    if (type === 'ok' || type === 'fail' || type === 'info') counted[type] += 1;
  });
  const found = (text: string): void => writer.write({ type: 'found', time: writer.now(), text });
  for (const kind of without)
    writer.write({ type: 'missed', time: 0, id: 0, kind, why: `not possible with ${target.name}` });
  let stopped = false;
  let process = 0;
  const stage: Stage = {
    target,
    writer,
    seed,
    consistency,
    paceMs: options.paceMs ?? PACE_MS,
    lastReadMs: LAST_READ_MS_MAX,
    nextProcess: () => process++,
    stopped: () => stopped,
  };
  await setUp(target, all);
  let finished = false;
  const watching = watch(target, writer, () => finished).then((passes) => {
    if (passes > 0) say(`passes that the cluster's own check has ended meanwhile: ${passes}`);
  });
  const clients = all.flatMap((workload) =>
    workload
      .clients(stage)
      .map((client) => client.catch((error: unknown) => found(`${workload.name}: ${reasonOf(error)}`))),
  );
  for (const client of [...heartbeats(stage), recordVoters(stage)])
    clients.push(client.catch((error: unknown) => found(`recovery time: ${reasonOf(error)}`)));
  const progress = setInterval(() => {
    const { ok, fail, info } = counted;
    say(`${Math.round(writer.now() / 1e9)} s: ${ok} ok, ${fail} failed, ${info} unknown`);
  }, PROGRESS_MS);
  const keepLoad = (ms: number): Promise<void> => pause(ms, undefined, { signal: options.signal }).catch(() => {});
  try {
    await inflict({ ...options, schedule, writer, isUndecided: () => recovery.isUndecided(writer.now()) });
    if (schedule.length === 0) await keepLoad(Math.max(0, durationMs - QUIET_MS));
    say('healing');
    await target.heal().catch((error: unknown) => found(`healing: ${reasonOf(error)}`));
    const healed = await untilWell(target, HEALED_MS_MAX);
    if (healed !== '')
      found(`the cluster is not healthy ${HEALED_MS_MAX / 1000} s after the last fault ended: ${healed}`);
    else say(`all nodes are healthy; the load runs for another ${QUIET_MS / 1000} s`);
    await keepLoad(QUIET_MS);
    stopped = true;
    writer.write({ type: 'end', time: writer.now(), interrupted: options.signal?.aborted === true });
    await Promise.all(clients);
    await target.stopOwnLoad?.();
    const behind = await untilEqual(target, HEALED_MS_MAX);
    if (behind !== '') found(`the nodes hold different data: ${behind}`);
    // Nodes that do not converge would not answer the final reads either.
    for (const workload of behind === '' ? all : []) {
      try {
        await workload.finish?.(stage);
      } catch (error) {
        found(`${workload.name}: ${reasonOf(error)}`);
      }
    }
  } finally {
    stopped = true;
    finished = true;
    clearInterval(progress);
    await Promise.allSettled([...clients, watching]);
    await target.keepLogs?.(out).catch((error: unknown) => say(`logs: ${reasonOf(error)}`));
    await writer.close();
  }
  say('judging the history');
  const summary = await summarize(history);
  writeFileSync(join(out, 'report.html'), reportHtml(summary));
  writeFileSync(join(out, 'verdict.json'), `${JSON.stringify(summary, null, 1)}\n`);
  return summary;
}

/** Other products have no statement-aware port. Every other kind of port is expected to answer. */
const has = (target: ChaosTarget, kind: PortKind): boolean => kind !== 'third' || target.endpoints(kind).length > 0;

/** Creates the tables. Throws UNAVAILABLE. */
async function setUp(target: ChaosTarget, all: readonly Workload[]): Promise<void> {
  const statements = [
    `DROP DATABASE IF EXISTS ${DATABASE}`,
    `CREATE DATABASE ${DATABASE}`,
    `USE ${DATABASE}`,
    HEARTBEAT_TABLE,
    ...all.flatMap(({ tables }) => tables),
  ];
  const link = new Link(target, 'rw', 0, []);
  try {
    await link.open();
    for (const statement of statements) await link.query(statement, [], 'commit');
  } catch (error) {
    throw new PhxError('UNAVAILABLE', `make tables: ${reasonOf(error)}`, { cause: error });
  } finally {
    link.drop();
  }
  const well = await untilEqual(target, HEALED_MS_MAX);
  if (well !== '') throw new PhxError('UNAVAILABLE', `begin: ${well}`);
}

async function recordVoters({ target, writer, stopped }: Stage): Promise<void> {
  while (target.electorate !== undefined && !stopped()) {
    const time = writer.now();
    writer.write({ type: 'voters', time, ...(await target.electorate()) });
    await pause(WATCH_MS);
  }
}

/** Records each change of master, and what the status says. Returns the number of passes of the cluster's own check. */
async function watch(target: ChaosTarget, writer: HistoryWriter, stopped: () => boolean): Promise<number> {
  let known = '';
  const passes = new Set<string | null>();
  while (!stopped()) {
    const asked = writer.now();
    const view = await target.view().catch(() => null);
    const time = writer.now();
    if (view !== null) {
      const { master: node, epoch } = view;
      if (`${node} ${epoch}` !== known) writer.write({ type: 'master', time, node, epoch });
      known = `${node} ${epoch}`;
      if (view.said !== undefined) writer.write({ type: 'status', time, took: time - asked, ...view.said });
      if (view.passEndedAt || passes.size === 0) passes.add(view.passEndedAt ?? null);
    }
    await pause(WATCH_MS);
  }
  return Math.max(0, passes.size - 1);
}

const nodesOf = ({ nodes }: ClusterView): string => nodes.map(({ id, state }) => `node ${id} ${state}`).join('; ');

/** Waits until there is a master and every node is healthy. Returns '', or the last state after a timeout. */
export function untilWell(target: ChaosTarget, timeoutMs: number): Promise<string> {
  return until(target, timeoutMs, (view) => view.master !== null && view.nodes.every(({ well }) => well));
}

/** Waits in the same way until all nodes have executed the same transactions. Writes must have stopped. */
function untilEqual(target: ChaosTarget, timeoutMs: number): Promise<string> {
  return until(target, timeoutMs, (view) => {
    const executed = new Set(view.nodes.map((node) => node.executed));
    return view.master !== null && view.nodes.every(({ well }) => well) && executed.size === 1 && !executed.has(null);
  });
}

async function until(target: ChaosTarget, timeoutMs: number, holds: (view: ClusterView) => boolean): Promise<string> {
  const end = performance.now() + timeoutMs;
  for (;;) {
    let seen: string;
    try {
      const view = await target.view();
      if (holds(view)) return '';
      seen = `master ${view.master}; ${nodesOf(view)}; executed ${view.nodes.map(({ executed }) => executed).join(' | ')}`;
    } catch (error) {
      seen = reasonOf(error);
    }
    if (performance.now() >= end) return seen;
    await pause(WATCH_MS);
  }
}
