/** Keeps the record of faults for backups (base/check/fault.ts), and that of repairs, up to date. All functions are pure. */
import {
  type CheckState,
  differingFrom,
  disputesIn,
  type Finding,
  groupOf,
  type Repaired,
  sidesOf,
  subjectKey,
} from '../../base/check/check-state.ts';
import { type Fault, NO_END, TABLES_MAX, type WrongData } from '../../base/check/fault.ts';
import type { RepairVerdict } from '../../base/check/repair-verdict.ts';
import { referenceOf } from '../../base/check/trust.ts';

/** Both records are part of the replicated state. Beyond these lengths the oldest faults merge, and the oldest repairs go. */
const FAULTS_MAX = 16;
const REPAIRED_MAX = 32;
const WRONG_MAX = 64;
/** After this time, another difference in a repaired table counts as a new one. */
const REPAIRED_MS = 30 * 86_400_000;

const merged = (a: Fault, b: Fault): Fault => ({
  tables: [...new Set([...a.tables, ...b.tables])].slice(0, TABLES_MAX),
  after: Math.min(a.after, b.after),
  upTo: Math.max(a.upTo, b.upTo),
  wrong: [...a.wrong, ...b.wrong].slice(-WRONG_MAX),
  isActive: b.isActive,
});

/** Adds a difference to the fault that is still active, or begins one. */
export function withFault(faults: readonly Fault[], table: string, after: number, upTo: number): readonly Fault[] {
  const found: Fault = { tables: [table], after, upTo, wrong: [], isActive: true };
  const last = faults.at(-1);
  if (last?.isActive) return faults.with(-1, merged(last, found));
  const [first, second, ...others] = faults;
  return first && second && faults.length >= FAULTS_MAX
    ? [merged(first, second), ...others, found]
    : [...faults, found];
}

function withWrongNodes(faults: readonly Fault[], nodes: readonly number[], { clones }: CheckState): readonly Fault[] {
  const last = faults.at(-1);
  if (!last?.isActive) return faults;
  const more = nodes
    .map((node): WrongData => ({ node, cloneId: clones[node] ?? 0, until: NO_END }))
    .filter(({ node, cloneId }) => !last.wrong.some((each) => each.node === node && each.cloneId === cloneId));
  return faults.with(-1, { ...last, wrong: [...last.wrong, ...more].slice(-WRONG_MAX) });
}

/** Notes which data is wrong, and ends the active fault when the nodes are equal. `position` is the end of the log. */
export function followFaults(
  state: CheckState,
  verdict: RepairVerdict,
  master: number,
  position: number,
): readonly Fault[] {
  const { faults = [], findings, clones, proof } = state;
  const last = faults.at(-1);
  if (!last?.isActive || verdict.kind === 'pending') return faults;
  if (verdict.kind === 'equal') {
    // Data that a clone has replaced, or whose node has left, was wrong to its last transaction.
    const isMended = ({ node, cloneId }: WrongData): boolean =>
      cloneId === (clones[node] ?? 0) && state.off === '' && proof?.nodes[node] !== undefined;
    const ended = (each: WrongData): WrongData => ({
      ...each,
      until: Math.min(each.until, isMended(each) ? position : position + 1),
    });
    return faults.with(-1, {
      ...last,
      upTo: Math.min(last.upTo, position),
      wrong: last.wrong.map(ended),
      isActive: false,
    });
  }
  const upTo = verdict.kind === 'operator' && verdict.hasReturned ? NO_END : last.upTo;
  return withWrongNodes(
    faults.with(-1, { ...last, upTo }),
    differingFrom(findings, referenceOf(findings, master)),
    state,
  );
}

/** Takes a clone of a node. `state` is still that from before it. */
export function afterClone(
  state: CheckState,
  node: number,
  donor: number,
  now: number,
): Pick<CheckState, 'faults' | 'repaired'> {
  const changesSide = (finding: Finding): boolean => groupOf(sidesOf(finding), node)?.includes(donor) === false;
  const mended = disputesIn(state.findings).filter(changesSide);
  if (mended.length === 0) return {};
  const repaired = new Map(state.repaired?.map((each) => [subjectKey(each), each]));
  for (const { schema, name, groups, at, tracedUpTo = 0, tracedIn = 0 } of mended) {
    const key = subjectKey({ schema, name });
    const before = repaired.get(key);
    const nodes = [...new Set([...(before?.nodes ?? []), node])];
    // Every clone descends from one side's data as it was when the difference was found. Later writes may differ anew.
    const position = Math.min(tracedUpTo, state.faults?.at(-1)?.upTo ?? 0);
    const epoch = position === tracedUpTo ? tracedIn : 0;
    const equal = before !== undefined && before.at >= at ? before.equal : { position, epoch, nodes: groups.flat() };
    repaired.delete(key);
    repaired.set(key, { schema, name, nodes, at: now, equal });
  }
  return {
    faults: withWrongNodes(state.faults ?? [], [node], state),
    repaired: [...repaired.values()].slice(-REPAIRED_MAX),
  };
}

export const recentRepairs = ({ repaired, findings }: CheckState, now: number): readonly Repaired[] | undefined =>
  repaired?.filter(
    (each) => now - each.at < REPAIRED_MS || findings.some((one) => subjectKey(one) === subjectKey(each)),
  );
