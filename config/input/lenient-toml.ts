/**
 * Parses a configuration file. Valid TOML is read as TOML. A line that TOML rejects is read the way my.cnf would have
 * it, if that leaves no doubt about its meaning. Otherwise the error shows the line and its correct form.
 */
import { parse, TomlError } from 'smol-toml';
import { PhxError } from '../../base/errors.ts';
import { parseIncludeLine, parseOptionLine, withoutComment } from './option-file.ts';

export type Settings = Readonly<Record<string, unknown>>;

/** my.cnf may repeat a name and TOML may not, so a rewritten line of [mysqld] gets its line number after this mark. */
export const LINE_MARK = '#';

const TYPOGRAPHIC_QUOTES = /[“”„‘’]/g;

const linesOf = (text: string): string[] => text.replace(/^\uFEFF/, '').split(/\r\n|\n|\r/);

/** @throws PhxError CONFIG_INVALID */
export function parseLenientToml(text: string, path: string): Settings {
  const written = linesOf(text);
  const lines = [...written];
  for (;;) {
    try {
      return parse(lines.join('\n'));
    } catch (error) {
      if (!(error instanceof TomlError)) throw error;
      const index = Math.min(error.line, lines.length) - 1;
      const line = written[index] ?? '';
      // Each line is rewritten at most once, so the loop ends.
      const better = lines[index] === line && beginsStatement(lines, index) ? rewritten(lines, index) : null;
      if (better === null || better === line) {
        const shown = `\n    ${line.trim()}\n  ${advice(line.trim(), error)}`;
        throw new PhxError('CONFIG_INVALID', `${path}:${index + 1}:${error.column}: cannot read this line:${shown}`, {
          cause: error,
        });
      }
      lines[index] = better;
    }
  }
}

/** False inside an array or a string that spans several lines. */
function beginsStatement(lines: readonly string[], index: number): boolean {
  try {
    parse(lines.slice(0, index).join('\n'));
    return true;
  } catch {
    return false;
  }
}

function rewritten(lines: readonly string[], index: number): string | null {
  const line = (lines[index] ?? '').replaceAll('\u00a0', ' ').trim();
  if (line === '' || /^[;#]/.test(line)) return '';
  if (line.startsWith('[')) return line;
  const inMysqld = lines.slice(0, index).map(tableOf).findLast(Boolean)?.toLowerCase() === 'mysqld';
  const include = inMysqld ? parseIncludeLine(line) : null;
  const option = include === null ? parseOptionLine(line) : { name: include.kind, value: include.path };
  if (option === null) return null;
  const { name, value } = option;
  // These are mistakes in TOML. Read as plain text, they would give a value that nobody meant.
  if (value !== true && /^[^=]*=\s*[[{“”„‘’]|;$/.test(withoutComment(line).trim())) return null;
  if (inMysqld) return `"${name}${LINE_MARK}${index + 1}" = ${JSON.stringify(value)}`;
  return value === true || value === '' ? null : `${name} = ${JSON.stringify(value)}`;
}

const tableOf = (line: string): string | undefined => /^\s*\[\[?\s*([\w.-]+)\s*\]/.exec(line)?.[1];

function advice(line: string, error: TomlError): string {
  if (/redefine|already defined/.test(error.message)) return 'This name is given twice. Remove one of the two.';
  if (line.search(TYPOGRAPHIC_QUOTES) >= 0) return `Write it as: ${line.replaceAll(TYPOGRAPHIC_QUOTES, '"')}`;
  if (line.endsWith(';')) return `Write it as: ${line.slice(0, -1)}`;
  const [, opening, table] = /^(\[\[?)\s*([\w.-]+)/.exec(line) ?? [];
  if (table !== undefined) return `Write it as: ${opening}${table}${opening === '[' ? ']' : ']]'}`;
  const [, name, value = ''] = /^([\w.-]+)\s*[:=]?\s*(.*)$/.exec(withoutComment(line).trim()) ?? [];
  if (name === undefined) return 'Write a setting as name = value, a table as [name], and a comment after #.';
  const bare = (item: string): string => item.trim().replaceAll(/^["']|["']$/g, '');
  if (value.startsWith('[')) {
    const items = value.replaceAll(/^\[|\]$/g, '').split(',');
    return `Write it as: ${name} = [${items.map((item) => JSON.stringify(bare(item))).join(', ')}]`;
  }
  if (value === '') return `Write it as: ${name} = VALUE`;
  return `Write it as: ${name} = ${/^(\d+|true|false)$/.test(value) ? value : JSON.stringify(bare(value))}`;
}

/** Adds the line that a fault is about, if the fault begins with a setting that is written in `text`. */
export function withLine(fault: string, text: string): string {
  const setting = /^([\w.[\]-]+): /.exec(fault)?.[1];
  const line = setting === undefined ? null : locate(text, setting);
  return line === null ? fault : `${fault} [${line}]`;
}

/** Where a setting such as `lease.lease_ms` or `nodes[2].host` is written, as `line 7: lease_ms = 0`. Else null. */
function locate(text: string, setting: string): string | null {
  const simple = (name: string): string => name.toLowerCase().replaceAll('-', '_');
  const counts = new Map<string, number>();
  let prefix = '';
  let found: string | null = null;
  for (const [i, line] of linesOf(text).entries()) {
    const table = tableOf(line);
    if (table !== undefined) {
      counts.set(table, (counts.get(table) ?? 0) + 1);
      prefix = line.includes('[[') ? `${table}[${counts.get(table)}].` : `${table}.`;
    }
    const key = /^\s*"?([\w.-]+)/.exec(line)?.[1];
    const name = table ?? (key === undefined ? '' : `${prefix}${key}`);
    if (name !== '' && simple(name) === simple(setting)) found = `line ${i + 1}: ${line.trim()}`;
  }
  return found;
}
