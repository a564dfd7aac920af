// Checks invariant I13 against the cells that the nodes really have, without asking the product whom it trusts.

import { type Cells, COMPUTED, cellOf, MISCOMPUTED } from '../mysqld/storage/tables.ts';
import { RISKY_TABLE } from '../plans/proof-plan.ts';
import { type Check, checkOf } from './check.ts';

const checkProof: Check = checkOf('proof');
const check: Check = checkOf('repair');

/** `wrongBasis` are the cells of that table which its master had miscomputed when it ran the statement. */
type Statement = Readonly<{
  key: string;
  table: string;
  isComputed: boolean;
  master: number;
  position: number;
  wrongBasis: readonly string[];
}>;

/** A node has ordered its own repair for these tables, when its log ended at that position. */
export type Order = Readonly<{ tables: readonly string[]; position: number }>;

/** `order` is null for any re-clone but an automatic repair. */
export type Replacement = Readonly<{ node: number; old: Cells; isKept: boolean; order: Order | null }>;

const tableOf = (key: string): string => cellOf(key)?.table ?? '';

/** A cell's true value is that of the master which ran its statement, because that is what clients could read. */
export class TrueData {
  readonly #statements: Statement[] = [];
  readonly #replacements = new Map<number, Replacement>();
  /** The tables in which a clone has mended each node, and those for which an automatic repair has. */
  readonly #mended = new Map<number, Set<string>>();
  readonly #repaired = new Map<number, Set<string>>();
  /** The masters that have lost something that they wrote. */
  readonly #bereft = new Set<number>();

  /** Takes a statement that the log has accepted. `cells` are those of its master. */
  logged(key: string, value: string, master: number, position: number, cells: Cells): void {
    const table = tableOf(key);
    const wrongBasis = [...cells.keys().filter((each) => tableOf(each) === table && cells.get(each) === MISCOMPUTED)];
    this.#statements.push({ key, table, isComputed: value === COMPUTED, master, position, wrongBasis });
  }

  /**
   * A wrong master may give way to a node with the true data. A write to the risky table may come after its comparison,
   * so nothing is promised for that.
   */
  switchedOver(from: number, before: Cells, to: number, after: Cells): void {
    for (const [key, value] of before) {
      checkProof(
        [value, COMPUTED].includes(after.get(key) ?? '') || tableOf(key) === RISKY_TABLE,
        () =>
          `clients read '${key}' as ${value} on node ${from}, and as ${after.get(key)} after a switchover to node ${to}`,
      );
    }
  }

  /** The node gives up its data for a clone. `busy` are the reachable nodes that are in an automatic repair. */
  replaces(replacement: Replacement, busy: readonly number[]): void {
    const { node, isKept, order } = replacement;
    this.#replacements.set(node, replacement);
    if (order === null) return;
    const again = order.tables.filter((table) => this.#repaired.get(node)?.has(table));
    check(again.length === 0, () => `node ${node} is repaired a second time for ${again}`);
    check(isKept, () => `the automatic repair of node ${node} has erased its old data`);
    check(busy.length === 0, () => `node ${node} begins its automatic repair during that of node ${busy}`);
  }

  /** A node may be cloned again before its re-clone ends. It applies the cells that `copy` lacks by itself. */
  cloned(node: number, donor: number, copy: Cells): void {
    const { old = new Map<string, string>(), order = null } = this.#replacements.get(node) ?? {};
    const isTrue = (cells: Cells, key: string): boolean => cells.get(key) === COMPUTED;
    const changed = this.#statements.filter(({ key }) => old.has(key) && isTrue(old, key) !== isTrue(copy, key));
    for (const { table } of changed) this.#mended.getOrInsert(node, new Set()).add(table);
    if (order === null) return;
    const what = `the automatic repair of node ${node} from node ${donor}`;
    for (const { key, master } of changed) {
      check(isTrue(copy, key), () => `${what} replaces '${key}' as master ${master} wrote it with wrong data`);
      const rival = this.#statements.find(
        (each) => each.wrongBasis.includes(key) && (each.position <= order.position || each.master === node),
      );
      check(
        rival === undefined,
        () => `${what} replaces '${key}', although masters ${master} and ${rival?.master} wrote on both sides`,
      );
    }
  }

  /** The node's re-clone has ended with these cells. */
  settled(node: number, cells: Cells): void {
    const { old = [], order } = this.#replacements.get(node) ?? {};
    this.#replacements.delete(node);
    for (const [key, value] of old)
      if (value === MISCOMPUTED && cells.get(key) === COMPUTED && order?.tables.includes(tableOf(key)))
        this.#repaired.getOrInsert(node, new Set()).add(tableOf(key));
  }

  /** The log has accepted a statement that its master had already lost. */
  lostEarly(master: number): void {
    this.#bereft.add(master);
  }

  /** The node's mysqld starts with these cells. A crash, a wipe, a clone or an older disk may have taken some. */
  starts(node: number, cells: Cells): void {
    if (this.#statements.some(({ key, master }) => master === node && !cells.has(key))) this.#bereft.add(node);
  }

  /** The node has joined anew, or has lost the store that remembers its last clone. */
  forget(node: number): void {
    this.#repaired.delete(node);
  }

  /**
   * Returns the only master that has written, if the cluster must spread its data without an operator. For that it must
   * still have the data with which it wrote, and no node may differ again in a table for which it was cloned.
   */
  soleWriter(members: ReadonlyMap<number, Cells>): number | null {
    const [first] = this.#statements;
    if (first === undefined || this.#statements.some(({ master }) => master !== first.master)) return null;
    const computed = this.#statements.filter(({ isComputed }) => isComputed);
    const own = members.get(first.master);
    if (this.#bereft.has(first.master)) return null;
    if (own === undefined || computed.some(({ key }) => own.get(key) !== COMPUTED)) return null;
    const differsAgain = [...members].some(([node, cells]) =>
      computed.some(({ key, table }) => cells.get(key) !== COMPUTED && this.#mended.get(node)?.has(table)),
    );
    return differsAgain ? null : first.master;
  }
}
