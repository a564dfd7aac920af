/** Compares everything on which a change of sides depends, and later only what DDL has changed since. */
import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Fault } from '../../mysqld/datadir/adoption.ts';
import { compareAccounts } from './account-proof.ts';
import { BulkProof } from './bulk-proof.ts';
import { compareObjects } from './object-proof.ts';
import { COPY, type ProofReader } from './proof-reader.ts';
import { readerAt, type Sides } from './sides.ts';
import { StandbySnapshots } from './standby-snapshots.ts';

/**
 * The copy's applier counts the statements that it runs, as any session does. The origin's counts would be no use,
 * because they include temporary tables, and a statement counts there when it begins and not when it commits.
 */
const COUNTS_SQL = `SHOW GLOBAL STATUS WHERE Variable_name REGEXP '^Com_(alter|create|drop|rename|grant|revoke|set_password)'`;

/** The counts of the statements that can change each part. A table's new name reaches its triggers too. */
const COUNTED = {
  accounts: /user|role|grant|revoke|password|procedure|function/,
  objects: /db|view|procedure|function|trigger|event|table/,
  tables: /db|table|index/,
} as const;
type Part = keyof typeof COUNTED;

export type Terms = Readonly<{
  /** The rows of the tables that were created or altered after this time are compared, besides the risky ones. */
  comparedAt: number;
  ignoredAccounts: readonly string[];
  say: (line: string) => void;
}>;

export class SideComparison implements Disposable {
  readonly #snapshots: StandbySnapshots;
  readonly #tables: BulkProof;
  readonly #terms: Terms;
  /** The counts can be trusted only while this session lasts, because a restart or a failover brings others. */
  #counter: ProofReader | null = null;
  #counts = new Map<string, unknown>();

  constructor(sides: Sides, terms: Terms) {
    this.#snapshots = new StandbySnapshots(sides, terms.say);
    this.#tables = new BulkProof(this.#snapshots, terms.comparedAt, terms.say);
    this.#terms = terms;
  }

  get counts(): BulkProof['counts'] {
    return this.#tables.counts;
  }

  /**
   * Returns what differs or could not be compared. A later run covers the statements that the copy has applied since,
   * and needs one query if there were none. @throws PhxError if a side cannot be read
   */
  async run(): Promise<readonly Fault[]> {
    const snapshots = this.#snapshots;
    const changed = await this.#changedParts();
    const faults: Fault[] = [];
    if (changed.includes('accounts')) faults.push(...(await compareAccounts(snapshots, this.#terms.ignoredAccounts)));
    const objects = changed.includes('objects') ? await compareObjects(snapshots) : [];
    faults.push(...objects.map(({ name, what, todo }) => ({ what: `the ${name} ${what}`, todo })));
    // The rows can take long, so the other faults are told first.
    if (changed.includes('tables')) faults.push(...(await this.#tables.run(faults.length === 0)));
    if (changed.length > 0) await snapshots.leave();
    return faults;
  }

  /** Waits until the copy has applied what the origin has now, and returns that. */
  async catchUp(): Promise<GtidSet> {
    const { gtids } = await this.#snapshots.fresh();
    await this.#snapshots.fresh();
    await this.#snapshots.leave();
    return gtids;
  }

  async #changedParts(): Promise<readonly Part[]> {
    const parts = Object.keys(COUNTED) as Part[];
    const known = await this.#counter?.ask(COUNTS_SQL).catch(() => undefined);
    if (known === undefined) {
      this.#counter?.close();
      this.#counter = await readerAt(this.#snapshots.sides.copy, COPY);
    }
    const rows = known ?? (await (this.#counter as ProofReader).ask(COUNTS_SQL));
    const before = this.#counts;
    this.#counts = new Map(rows.map((row) => [String(row['Variable_name']), row['Value']]));
    const moved = [...this.#counts].flatMap(([name, count]) => (before.get(name) === count ? [] : name));
    return known === undefined ? parts : parts.filter((part) => moved.some((name) => COUNTED[part].test(name)));
  }

  [Symbol.dispose](): void {
    this.#counter?.close();
    this.#snapshots[Symbol.dispose]();
  }
}
