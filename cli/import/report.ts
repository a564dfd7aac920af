/** What an import has changed in the dump, and what it has left for the administrator to do. */

const NAMES_SHOWN_MAX = 20;

/** The keys are part of the JSON output. */
const CHANGES = {
  leftOut: 'Left out, because they would bypass the log or change the server',
  converted: 'Converted to InnoDB',
  directoryRemoved: 'Stored in the data directory, without their DATA DIRECTORY or INDEX DIRECTORY',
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
  readonly #changes = new Map<Change, Set<string>>();
  readonly #warnings = new Set<string>();

  note(change: Change, what: string): void {
    this.#changes.set(change, (this.#changes.get(change) ?? new Set<string>()).add(what));
  }

  warn(text: string): void {
    this.#warnings.add(text);
  }

  toJSON(): Readonly<{
    statements: number;
    tables: number;
    changes: Record<Change, string[]>;
    warnings: string[];
  }> {
    const lists = (Object.keys(CHANGES) as Change[]).map((change) => [change, [...(this.#changes.get(change) ?? [])]]);
    const { statements, tables } = this;
    return { statements, tables, changes: Object.fromEntries(lists), warnings: [...this.#warnings] };
  }

  lines(): readonly string[] {
    const changes = (Object.keys(CHANGES) as Change[]).flatMap((change) => {
      const names = [...(this.#changes.get(change) ?? [])];
      const more = names.length > NAMES_SHOWN_MAX ? [`and ${names.length - NAMES_SHOWN_MAX} more (see --json)`] : [];
      const list = [...names.slice(0, NAMES_SHOWN_MAX), ...more].map((name) => `  ${name}`);
      return names.length === 0 ? [] : [`${CHANGES[change]}:`, ...list];
    });
    return [...changes, ...[...this.#warnings].map((warning) => `warning: ${warning}`)];
  }
}
