/*
 * This file decides what a bug report may contain. A secret or a row value can look like anything, so nothing here
 * searches for one. Text is left out unless it is known to be safe.
 */

import type { ShownSetting } from '../../config/config-shown.ts';
import type { LogLine } from '../log-reader.ts';
import type { Vocabulary } from './vocabulary.ts';

export const OMITTED = '[…]';

const TEXT_CHARS_MAX = 4000;
const TIME = String.raw`\d{4}-\d\d-\d\dT[\d:.]{8,15}(?:Z|[+-]\d\d:\d\d)`;
const GTIDS = String.raw`[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}(?::\d+(?:-\d+)?)+`;

/** A field whose name matches the first pattern keeps a value that matches the second. */
const SAFE_FIELDS: readonly (readonly [name: RegExp, value: RegExp])[] = [
  [/^(?:time|since|until|lastContact)$|At$/, new RegExp(`^${TIME}$`)],
  [/version$/i, /^\d+\.\d+\.\d+$/],
  [/gtid|executed|purged|missing|stoppedAt/i, new RegExp(`^(?:${GTIDS},?\\s*)+$`)],
  [/^(?:process|component)$/, /^proxy-\d+$/],
  [/^signal$/, /^SIG[A-Z]{3,4}$/],
];

/** Users and their programs write these fields, so even a known word in them may be a secret. */
const FOREIGN_FIELDS: ReadonlySet<string> = new Set(['output', 'statement', 'sql', 'query', 'user', 'args', 'data']);

/** These numbers are kept only before a text's first quotation, because a quoted value could imitate them. */
const LABELLED_NUMBERS = new RegExp(
  String.raw`\b(?:[Nn]odes? \d{1,3}(?:(?:,| and) \d{1,3})*|repair (?:\d{1,3} )?--from \d{1,3}|(?:stopped: )?only \d of \d voters (?:is|are) reachable|(?:error|errno|epoch|signal):? \d{1,5}|\d{1,6}(?:\.\d)? (?:ms|s|[KMGT]iB)|${GTIDS})\b`,
  'g',
);
const QUOTATION = /\B'|"/;
const ERROR_CODES =
  /\b(?:Error_code: (?:MY-\d{6}|\d{4})|HA_ERR_[A-Z_]+|E(?:NOSPC|IO|ROFS|ACCES|NOENT|MFILE|PIPE|TIMEDOUT|ADDRINUSE|CONNREFUSED|CONNRESET)|SIG(?:KILL|TERM|SEGV|ABRT|BUS))\b|Assertion failure: \w+\.(?:cc|ic|h):\d+/g;

const MYSQLD_HEADER = new RegExp(
  String.raw`^${TIME} \d+ \[(?:System|ERROR|Warning|Note)\] \[MY-\d{6}\] \[(?:Server|InnoDB|Repl|Clone)\] `,
);
const MYSQLD_CRASH = new RegExp(
  String.raw`^(?:${TIME}|[\d:]{8}) UTC - mysqld got signal \d{1,2}\b|^ *#\d{1,3} 0x[\da-f]{6,12} _Z\w+`,
);

/** These families of mysqld's options hold sizes and switches. Another option could hold a password made of digits. */
const TUNING_OPTION =
  /^mysqld\.(?:loose[_-])?(?:innodb|binlog|replica|relay|max|table|thread|tmp|sort|join|read|net|sync|log|slow|long|general|wait|lock|lower|performance)[_-]/;
const TUNING_VALUE = /^(?:[\d.]+ ?(?:[KMGT](?:i?B)?|%)?|on|off|true|false)$/i;

export class ReportFilter {
  readonly #texts: ReadonlySet<string>;
  readonly #names: ReadonlySet<string>;
  /** The known texts of two or more words, by their first word. A single word could too easily be a row value. */
  readonly #phrases: ReadonlyMap<string, readonly string[]>;

  constructor({ texts, names }: Vocabulary) {
    this.#texts = new Set(texts);
    this.#names = new Set(names);
    const trimmed = new Set(texts.map((text) => text.replace(/^\W+|\W+$/g, '')));
    const phrases = [...trimmed].filter((text) => /[a-z]\W* \W*[a-z]/i.test(text));
    this.#phrases = Map.groupBy(phrases, (phrase) => phrase.split(/\W/, 1)[0] ?? '');
  }

  /** Keeps the known phrases of a message, and puts a mark in the place of everything else. */
  text(whole: string): string {
    const text = whole.slice(0, TEXT_CHARS_MAX);
    let kept = '';
    let position = 0;
    for (const [start, end] of this.#safeRanges(text).sort(([a], [b]) => a - b)) {
      if (end <= position) continue;
      kept += gapText(text.slice(position, start)) + text.slice(Math.max(position, start), end);
      position = end;
    }
    return (kept + gapText(whole.slice(position))).trim();
  }

  #safeRanges(text: string): [start: number, end: number][] {
    const [unquoted = ''] = text.split(QUOTATION, 1);
    const matches = [...unquoted.matchAll(LABELLED_NUMBERS), ...text.matchAll(ERROR_CODES)];
    const ranges = matches.map(({ 0: found, index }): [number, number] => [index, index + found.length]);
    for (const { 0: word, index } of text.matchAll(/\w+/g)) {
      for (const phrase of this.#phrases.get(word) ?? []) {
        const end = index + phrase.length;
        if (text.startsWith(phrase, index) && !/\w/.test(text.charAt(end))) ranges.push([index, end]);
      }
    }
    return ranges;
  }

  /** Filters JSON that PhxSQL wrote. Its numbers stay, because PhxSQL reports a row's key only as text. */
  json(value: unknown, field = ''): unknown {
    if (value === null || value === '') return value;
    if (FOREIGN_FIELDS.has(field)) return OMITTED;
    if (Array.isArray(value)) return value.map((each) => this.json(each, field));
    if (typeof value === 'string') {
      const isSafe = this.#texts.has(value) || SAFE_FIELDS.some(([name, form]) => name.test(field) && form.test(value));
      return isSafe ? value : this.text(value);
    }
    if (typeof value !== 'object') return value;
    return Object.fromEntries(
      Object.entries(value).map(([name, each]) =>
        this.#names.has(name) || this.#texts.has(name) ? [name, this.json(each, name)] : [OMITTED, OMITTED],
      ),
    );
  }

  /** A setting keeps a number, a switch or one of its choices. Paths, URLs, commands and lists are left out. */
  setting({ name, value, from }: ShownSetting): ShownSetting {
    const isSafe = name.startsWith('mysqld.')
      ? TUNING_OPTION.test(name) && TUNING_VALUE.test(String(value))
      : typeof value === 'number' || typeof value === 'boolean' || this.#isChoice(name, value);
    return { name: /^[\w.[\]-]+$/.test(name) ? name : OMITTED, value: isSafe ? value : OMITTED, from };
  }

  #isChoice(name: string, value: unknown): boolean {
    if (Array.isArray(value)) return value.length === 0;
    return name === 'server.memory' ? TUNING_VALUE.test(String(value)) : this.#texts.has(String(value));
  }

  /** A line of mysqld without a header may continue a statement or a record dump, so none of its words are kept. */
  logLine({ process, text }: LogLine): string {
    if (process === 'mysqld') {
      const header = MYSQLD_HEADER.exec(text)?.[0];
      if (header !== undefined) return header + this.text(text.slice(header.length));
      return MYSQLD_CRASH.exec(text)?.[0] ?? OMITTED;
    }
    try {
      if (text.startsWith('{"level":')) return JSON.stringify(this.json(JSON.parse(text)));
    } catch {
      // A full disk tore the line.
    }
    const frame = /^ +at (?:async |new )?([\w.#]+) \(.*\.[jt]s(:\d+:\d+)\)/.exec(text);
    const isKnown = frame?.[1]?.split('.').every((name) => this.#names.has(name));
    return frame && isKnown ? `    at ${frame[1]} (${OMITTED}${frame[2]})` : this.text(text);
  }
}

/** Only a little punctuation may stand between two safe parts. */
const gapText = (gap: string): string => (/^[ .,:;()`]{0,3}$/.test(gap) ? gap : ` ${OMITTED} `);
