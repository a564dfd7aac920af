/**
 * Reads from a statement what it does to the events of the event scheduler. A replica marks every event as
 * REPLICA_SIDE_DISABLED, whatever its state on the source, so only the statements carry that state.
 */

import { quotedName } from '../sql/quoted-name.ts';
import type { QueryWithStatus } from './query-status.ts';
import { type Token, tokensOfQuery } from './statement-tokens.ts';
import { TokenReader } from './token-reader.ts';

export type EventChange =
  /** The event was created or altered. `enabled` is null if its state stays as it was. */
  | Readonly<{ kind: 'set'; schema: string; name: string; enabled: boolean | null }>
  | Readonly<{ kind: 'rename'; from: EventName; to: EventName }>
  | Readonly<{ kind: 'drop'; schema: string; name: string }>
  | Readonly<{ kind: 'dropSchema'; schema: string }>;

export type EventName = Readonly<{ schema: string; name: string }>;

/** The replicated state lists at most this many disabled events. The next master enables any older ones. */
export const DISABLED_EVENTS_MAX = 4096;

/** Returns nothing for a statement that is not about events. */
export function eventChangesOf(query: QueryWithStatus): readonly EventChange[] {
  const changes = new StatementReader(tokensOfQuery(query), query.schema).read(query.hasDdlXid);
  // With lower_case_table_names, a statement may spell a schema in another case than the data dictionary does.
  const stored = (schema: string): string =>
    query.updatedSchemas.find((each) => each === schema) ??
    query.updatedSchemas.find((each) => each.toLowerCase() === schema.toLowerCase()) ??
    schema;
  const resolved = <T extends Readonly<{ schema: string }>>(named: T): T => ({
    ...named,
    schema: stored(named.schema),
  });
  return changes.map((change) =>
    change.kind === 'rename' ? { ...change, from: resolved(change.from), to: resolved(change.to) } : resolved(change),
  );
}

/** The entry of an event in the list of disabled events. */
export const eventKey = ({ schema, name }: EventName): string => `${quotedName(schema)}.${quotedName(name)}`;

/** The letters that utf8mb3_general_ci compares without case and accents lie in these ranges. */
const FOLDED = /[a-z\u00b5-\u05ff\u1e00-\u1fff\u2170-\u217f\u24d0-\u24e9\uff41-\uff5a]/g;
const IRREGULAR: Readonly<Record<string, string>> = { ß: 'S', ϲ: 'Σ', й: 'Й', Й: 'Й' };

/** Returns the same text for all entries that name one event. MySQL compares events' names in utf8mb3_general_ci. */
export function identityOf(key: string): string {
  const schema = /^`(?:[^`]|``)*`\./.exec(key)?.[0] ?? '';
  const name = key.slice(schema.length);
  if (/^[ -~]*$/.test(name)) return schema + name.toUpperCase();
  const folded = name.replace(FOLDED, (letter) => {
    const bare = letter.normalize('NFD').charAt(0);
    return IRREGULAR[letter] ?? (bare.toUpperCase().length === 1 ? bare.toUpperCase() : bare);
  });
  return schema + folded;
}

class StatementReader extends TokenReader {
  /** `changedDictionary` is false for a CREATE EVENT IF NOT EXISTS that found the event. */
  read(changedDictionary: boolean): readonly EventChange[] {
    if (this.skip('DROP')) return this.#drop();
    const creates = this.skip('CREATE');
    if (!creates && !this.skip('ALTER')) return [];
    if (this.skip('DEFINER')) this.#definer();
    if (!this.skip('EVENT')) return [];
    if (creates && this.ifExists() && !changedDictionary) return [];
    const event = this.name();
    if (event === null) return [];
    const { enabled, renamed } = this.#clauses();
    const status = creates ? (enabled ?? true) : enabled;
    const to = renamed ?? event;
    return [
      ...(renamed === null ? [] : [{ kind: 'rename', from: event, to: renamed } as const]),
      { kind: 'set', ...to, enabled: status },
    ];
  }

  #drop(): readonly EventChange[] {
    if (this.skip('EVENT')) {
      this.ifExists();
      const event = this.name();
      return event === null ? [] : [{ kind: 'drop', ...event }];
    }
    if (!this.skip('DATABASE') && !this.skip('SCHEMA')) return [];
    this.ifExists();
    const name = this.identifier();
    return name === null ? [] : [{ kind: 'dropSchema', schema: name }];
  }

  /** = user, = user@host, = CURRENT_USER(). */
  #definer(): void {
    this.sign('=');
    this.take();
    if (this.sign('@')) this.take();
    if (this.sign('(')) this.sign(')');
  }

  /** Reads the clauses between the name and the body. */
  #clauses(): Readonly<{ enabled: boolean | null; renamed: EventName | null }> {
    let enabled: boolean | null = null;
    let renamed: EventName | null = null;
    let depth = 0;
    while (this.next !== null) {
      const before = this.next;
      if (depth === 0 && this.skip('DO')) break;
      if (depth === 0 && this.skip('ENABLE')) enabled = true;
      else if (depth === 0 && this.skip('DISABLE')) enabled = false;
      else if (depth === 0 && this.skip('RENAME') && this.skip('TO')) renamed = this.name();
      else if (this.next === before) {
        if (this.sign('(')) depth += 1;
        else if (this.sign(')')) depth -= 1;
        else this.take();
      }
    }
    return { enabled, renamed };
  }
}

/*
 * The rest of this file is how a log before version 3 reads a statement. It knows neither the character set nor the
 * sql_mode, and misreads some statements. It must not change, because all builds have to reach the same state from the
 * same log (L2 in docs/SAFETY.md). So it keeps a tokenizer of its own: mysql/sql/tokenizer.ts reads such statements
 * correctly.
 */

const TOKENS_MAX = 10_000;
/** Each comment can match in one way only, because with a choice, forty comments would backtrack for ever. */
const MAY_CONCERN_EVENTS = /^(?:\s|\/\*[^*]*\*+(?:[^/*][^*]*\*+)*\/)*(?:\/\*!\d*\s*)?(?:CREATE|ALTER|DROP)\b/i;

export function eventChangesBeforeVersion3({ statement, schema, hasDdlXid }: QueryWithStatus): readonly EventChange[] {
  const sql = statement.toString();
  if (!MAY_CONCERN_EVENTS.test(sql)) return [];
  return new StatementReader(tokensOf(sql).take(TOKENS_MAX), schema).read(hasDdlXid);
}

/**
 * An unterminated string or comment runs to the end of the statement, since searching for its end again would take
 * quadratic time. The session's sql_mode is not known here, so a statement can be misread, and that must stay cheap.
 */
const TOKEN = new RegExp(
  [
    // These separate tokens. The content of /*!50100 … */ is read.
    String.raw`\s+|#[^\n]*|--(?=[\s\x00-\x1f\x7f]|$)[^\n]*|/\*(?!!)(?:[\s\S]*?\*/|[\s\S]*)|/\*!\d*|\*/`,
    String.raw`(?<word>[\w$\u0080-\uffff]+)`,
    '(?<name>`(?:[^`]|``)*(?:`|$))',
    String.raw`(?<text>'(?:[^'\\]|\\[\s\S]?|'')*(?:'|$)|"(?:[^"\\]|\\[\s\S]?|"")*(?:"|$))`,
    String.raw`(?<sign>[\s\S])`,
  ].join('|'),
  'gy',
);

function* tokensOf(statement: string): Generator<Token> {
  for (const { groups = {} } of statement.matchAll(TOKEN)) {
    const { word, name, text, sign } = groups;
    if (word !== undefined) yield { kind: 'word', text: word };
    else if (name !== undefined) yield { kind: 'name', text: name.slice(1, -1).replaceAll('``', '`') };
    else if (text !== undefined) yield { kind: 'text', text: text.slice(1, -1) };
    else if (sign !== undefined) yield { kind: 'sign', text: sign };
  }
}
