import { Judge } from '../checkers/judge.ts';
import { RecoveryChecker, type RecoveryVerdict } from '../checkers/recovery/checker.ts';
import { recoveryLines, violationText } from '../checkers/recovery/text.ts';
import { StatusChecker } from '../checkers/status.ts';
import type { Verdict } from '../checkers/verdict.ts';
import type { HistoryHeader } from '../history/event.ts';
import { readHistory } from '../history/read.ts';
import { Timeline, type TimelineSummary } from './timeline.ts';

// This file checks a recorded history and summarises the result of the run.

/** The complete result of checking a recorded history. */
export type Summary = Readonly<{
  header: HistoryHeader | null;
  /** True if every workload is valid, no other problem was found, and the run was not interrupted. */
  ok: boolean;
  /** True if the run ended early, so that the rest of it was not checked. */
  interrupted: boolean;
  /** The problems with the system or the run that did not come from a workload's checker. */
  found: readonly string[];
  verdicts: readonly Verdict[];
  /** Its violations are also in `found`. It is null if the history has no heartbeat writes. */
  recovery: RecoveryVerdict | null;
  timeline: TimelineSummary;
  /** The number of faults of each kind that began. */
  injected: Readonly<Record<string, number>>;
  /** The kinds of faults that were requested but never injected, each with the reason. */
  notMade: Readonly<Record<string, string>>;
  /** The actions that an operator had to take, with their times. */
  help: readonly string[];
  notes: readonly string[];
}>;

/** Checks a history file in one pass. @throws PhxError CONFIG_INVALID */
export async function summarize(file: string): Promise<Summary> {
  const judge = new Judge();
  const recoveryChecker = new RecoveryChecker();
  const statusChecker = new StatusChecker();
  const timeline = new Timeline();
  const injected = new Map<string, number>();
  const missed = new Map<string, string>();
  const found: string[] = [];
  const help: string[] = [];
  const notes: string[] = [];
  let header: HistoryHeader | null = null;
  let interrupted = false;
  await readHistory(file, {
    event: (event) => {
      judge.event(event);
      recoveryChecker.event(event);
      statusChecker.event(event);
      timeline.event(event);
      if (event.type === 'history') header = event;
      if (event.type === 'end') interrupted = event.interrupted;
      if (event.type === 'found') found.push(event.text);
      if (event.type === 'missed') missed.set(event.kind, event.why);
      if (event.type === 'help') help.push(`${(event.time / 1e9).toFixed(1)} s: ${event.text}`);
      if (event.type === 'note') notes.push(`${(event.time / 1e9).toFixed(1)} s: ${event.text}`);
      if (event.type === 'fault' && event.phase === 'begin')
        injected.set(event.kind, (injected.get(event.kind) ?? 0) + 1);
    },
    operation: (operation) => {
      judge.add(operation);
      statusChecker.operation(operation);
      timeline.operation(operation);
    },
  });
  const verdicts = judge.finish();
  if (verdicts.length === 0) found.push('no operation at all: nothing was checked');
  const recovery = recoveryChecker.finish();
  found.push(...(recovery?.violations.map(violationText) ?? []), ...statusChecker.finish());
  const asked = new Set([...((header as HistoryHeader | null)?.kinds ?? []), ...missed.keys()]);
  const notMade = [...asked].filter((kind) => !injected.has(kind));
  return {
    header,
    interrupted,
    found,
    verdicts,
    recovery,
    help,
    notes,
    ok: !interrupted && found.length === 0 && verdicts.every(({ valid }) => valid === true),
    timeline: timeline.summary(),
    injected: Object.fromEntries(injected),
    notMade: Object.fromEntries(notMade.map((kind) => [kind, missed.get(kind) ?? TURN])),
  };
}

const TURN = 'its turn did not come';

export function inAWord({
  ok,
  interrupted,
  found,
  verdicts,
}: Pick<Summary, 'ok' | 'interrupted' | 'found' | 'verdicts'>): string {
  if (ok) return 'nothing found';
  if (found.length > 0 || verdicts.some(({ valid }) => valid === false)) return 'something was found';
  return interrupted ? 'interrupted' : 'not everything was checked';
}

/** Formats a summary for the terminal. */
export function summaryText(summary: Summary): string {
  const { found, verdicts, timeline, injected, notMade, help } = summary;
  const lines = verdicts.flatMap(({ workload, valid, unchecked, operations, counts, anomalies, checks }) => {
    const { ok, fail, info } = operations;
    const word = valid === null ? 'NOT DECIDED' : valid ? 'valid' : 'INVALID';
    const kinds = Object.entries(counts).map(([kind, n]) => `${kind} ${n}`);
    const head = `${workload.padEnd(10)} ${word}: ${ok} ok, ${fail} failed, ${info} unknown${kinds.length === 0 ? '' : ` (${kinds.join(', ')})`}`;
    const bad = anomalies.filter(({ violation }) => violation);
    return [
      head,
      ...(valid === true ? [] : [`  promised: ${checks}`]),
      ...unchecked.map((what) => `  not checked: ${what}`),
      ...bad.map(({ kind, message }) => `  ${kind}: ${message}`),
    ];
  });
  const { gapsByKind: gaps, acknowledgedWrites, unknownWrites } = timeline;
  lines.push(`writes: ${acknowledgedWrites} acknowledged, ${unknownWrites} unknown`);
  const total = Object.values(injected).reduce((sum, n) => sum + n, 0);
  lines.push(`faults: ${total}; longest time without an acknowledged write, ms:`);
  lines.push(`  ${'kind'.padEnd(20)} ${'times'.padStart(5)} ${'median'.padStart(8)} ${'worst'.padStart(8)}`);
  for (const { kind, times, medianMs, worstMs } of gaps) {
    lines.push(
      `  ${kind.padEnd(20)} ${String(times).padStart(5)} ${String(medianMs).padStart(8)} ${String(worstMs).padStart(8)}`,
    );
  }
  lines.push(...recoveryLines(summary.recovery));
  if (help.length > 0) lines.push('an operator had to help:', ...help.map((text) => `  ${text}`));
  const whys = new Set(Object.values(notMade));
  if (whys.size > 0) lines.push('faults that were requested but not injected:');
  for (const why of whys) {
    const kinds = Object.keys(notMade).filter((kind) => notMade[kind] === why);
    lines.push(`  ${kinds.join(', ')}: ${why}`);
  }
  lines.push(...found.map((text) => `FOUND: ${text}`), inAWord(summary).toUpperCase());
  return lines.join('\n');
}
