/** What an import has changed in the dump, and what it has left for the administrator to do. */
import type { Warning } from './byte-session.ts';

const NAMES_SHOWN_MAX = 20;

/** The keys are part of the JSON output. */
const CHANGES = {
  leftOut: 'Left out, because they would bypass the log or change the server',
  converted: 'Converted to InnoDB',
  directoryRemoved: 'Stored in the data directory, without their DATA DIRECTORY or INDEX DIRECTORY',
  collations: 'Collations that were named or replaced',
  uuidColumns: 'UUID columns that became CHAR(36), and now compare and sort as text',
  sqlModeRemoved: 'Removed from sql_mode, because MySQL no longer has it',
  definerReplaced: "Definers replaced by the cluster's root@%",
  systemSchemas: "System schemas that stay the cluster's own",
  accountsCreated: 'Accounts created',
  accountsKept: 'Accounts that exist in the cluster and stay as they are',
  accountsLeftOut: 'Root and anonymous accounts that were left out',
  privilegesLeftOut: 'Privileges left out, because they could bypass the log',
} as const;

export type Change = keyof typeof CHANGES;

export class Report {
  statements = 0;
  tables = 0;
  /** Why the dump was not tried on a scratch server before, or '' if it was. */
  notTried = '';
  /** One sentence for each flag that this dump did not need. */
  readonly unusedFlags: string[] = [];
  readonly #changes = new Map<Change, Set<string>>();
  readonly #warnings = new Set<string>();
  /** The first of MySQL's warnings for each object and code, and the number of statements that got one. */
  readonly #ofMysql = new Map<string, Readonly<{ first: string; statements: number }>>();

  note(change: Change, what: string): void {
    this.#changes.set(change, (this.#changes.get(change) ?? new Set<string>()).add(what));
  }

  warn(text: string): void {
    this.#warnings.add(text);
  }

  mysqlWarned(warnings: readonly Warning[], line: number | null, subject: string): void {
    const place = line === null ? subject : `line ${line}${subject === '' ? '' : ` (${subject})`}`;
    for (const [code, [warning]] of Map.groupBy(warnings, ({ code }) => code)) {
      const key = `${code} ${subject}`;
      const { first = `MySQL warning ${code} in ${place}: ${warning?.message}`, statements = 0 } =
        this.#ofMysql.get(key) ?? {};
      this.#ofMysql.set(key, { first, statements: statements + 1 });
    }
  }

  get warnings(): readonly string[] {
    const ofMysql = [...this.#ofMysql.values()].map(({ first, statements }) =>
      statements === 1 ? first : `${first} (in ${statements} statements)`,
    );
    return [...this.#warnings, ...ofMysql];
  }

  toJSON(): Readonly<{
    statements: number;
    tables: number;
    changes: Record<Change, string[]>;
    warnings: readonly string[];
    notTried: string | null;
  }> {
    const lists = (Object.keys(CHANGES) as Change[]).map((change) => [change, [...(this.#changes.get(change) ?? [])]]);
    const { statements, tables } = this;
    return {
      statements,
      tables,
      changes: Object.fromEntries(lists),
      warnings: this.warnings,
      notTried: this.notTried || null,
    };
  }

  lines(): readonly string[] {
    const changes = (Object.keys(CHANGES) as Change[]).flatMap((change) => {
      const names = [...(this.#changes.get(change) ?? [])];
      const more = names.length > NAMES_SHOWN_MAX ? [`and ${names.length - NAMES_SHOWN_MAX} more (see --json)`] : [];
      const list = [...names.slice(0, NAMES_SHOWN_MAX), ...more].map((name) => `  ${name}`);
      return names.length === 0 ? [] : [`${CHANGES[change]}:`, ...list];
    });
    const untried =
      this.notTried === '' ? [] : [`The statements were not tried on a scratch server, because ${this.notTried}.`];
    return [...changes, ...this.warnings.map((warning) => `warning: ${warning}`), ...untried];
  }
}
