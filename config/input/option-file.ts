/** Reads MySQL option files (my.cnf) the way mysqld does. */
import { readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { unreadable } from '../../base/system/text-file.ts';

/** An option without a value, such as `skip-name-resolve`, has the value `true`. */
export type Option = Readonly<{ name: string; value: string | true }>;

/** `where` is the file and the line. */
export type FoundOption = Option & Readonly<{ file: string; where: string }>;

export type Include = Readonly<{ kind: 'include' | 'includedir'; path: string }>;

/** The limit of mysqld. It also ends a file that includes itself. */
const INCLUDE_DEPTH_MAX = 10;
const SERVER_GROUPS: ReadonlySet<string> = new Set(['mysqld', 'server']);
/** Nobody expects the server to read the groups of MySQL's clients and tools. */
const TOOL_GROUP =
  /^(client|mysql$|mysql(admin|binlog|check|dump|hotcopy|import|pump|sh|slap|_upgrade)|(my)?isam|xtrabackup)/;
const ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  t: '\t',
  n: '\n',
  r: '\r',
  s: ' ',
  '\\': '\\',
  '"': '"',
  "'": "'",
};

/** Null if the line is not `name` or `name = value`, or if a quote is left open. */
export function parseOptionLine(line: string): Option | null {
  const [, name, value] = /^([A-Za-z0-9][\w.-]*)\s*(?:=\s*(.*))?$/.exec(withoutComment(line).trim()) ?? [];
  if (name === undefined) return null;
  if (value === undefined) return { name, value: true };
  const quoted = /^(["'])(.*)\1$/.exec(value)?.[2];
  if (quoted === undefined && /^["']/.test(value)) return null;
  return { name, value: (quoted ?? value).replaceAll(/\\(.)/g, (all, letter: string) => ESCAPES[letter] ?? all) };
}

export function parseIncludeLine(line: string): Include | null {
  const [, kind, path] = /^!(include|includedir)\s+(\S.*)$/.exec(line.trim()) ?? [];
  return path === undefined ? null : { kind: kind as Include['kind'], path };
}

/** A `#` outside of quotes begins a comment. */
export function withoutComment(line: string): string {
  let quote = '';
  for (let i = 0; i < line.length; i += 1) {
    const letter = line[i];
    if (letter === '\\' && quote !== '') i += 1;
    else if (letter === quote) quote = '';
    else if (quote === '' && (letter === '"' || letter === "'")) quote = letter;
    else if (quote === '' && letter === '#') return line.slice(0, i);
  }
  return line;
}

export type OptionFiles = Readonly<{ options: FoundOption[]; warnings: string[] }>;

/**
 * The server's options in a file or in the `.cnf` files of a directory, and in all that these include, in order.
 *
 * @throws PhxError CONFIG_INVALID
 */
export function readOptions(include: Include, readFile: (path: string) => string): OptionFiles {
  const found: OptionFiles = { options: [], warnings: [] };
  const read = (from: Include, depth: number): void => {
    if (depth > INCLUDE_DEPTH_MAX) {
      throw new PhxError('CONFIG_INVALID', `${from.path} is included more than ${INCLUDE_DEPTH_MAX} levels deep.`, {
        hint: 'Check whether it includes itself.',
      });
    }
    for (const file of from.kind === 'include' ? [from.path] : optionFilesIn(from.path, found.warnings)) {
      // Options above the first group count as the server's, so that a fragment needs no header.
      let group = 'mysqld';
      let groupWarning: string | null = null;
      for (const [i, raw] of readFile(file)
        .split(/\r\n|\n|\r/)
        .entries()) {
        const line = raw.trim();
        if (line === '' || /^[#;]/.test(line)) continue;
        const where = `${file}:${i + 1}`;
        const nested = parseIncludeLine(line);
        const [, header, after = ''] = /^\[\s*([^\]]*?)\s*\]\s*(.*)/.exec(line) ?? [];
        if (nested !== null) read({ ...nested, path: resolve(dirname(file), nested.path) }, depth + 1);
        else if (header !== undefined) {
          group = header.toLowerCase();
          groupWarning = TOOL_GROUP.test(group)
            ? null
            : `${where}: [${header}] is ignored. Move the options that mysqld needs to [mysqld].`;
          if (/^[^#;]/.test(after))
            found.warnings.push(`${where}: the text after [${header}] is ignored. Give it a line of its own.`);
        } else if (SERVER_GROUPS.has(group)) found.options.push({ ...requireOption(line, where), file, where });
        else if (groupWarning !== null) {
          found.warnings.push(groupWarning);
          groupWarning = null;
        }
      }
    }
  };
  read(include, 0);
  return found;
}

function requireOption(line: string, where: string): Option {
  const option = parseOptionLine(line);
  if (option !== null) return option;
  throw new PhxError(
    'CONFIG_INVALID',
    `${where}: cannot read this line:\n    ${line}\n  Write it as: name = value, with both quotes if the value has any`,
  );
}

function optionFilesIn(dir: string, warnings: string[]): readonly string[] {
  try {
    const names = readdirSync(dir).sort();
    // Kubernetes and editors keep hidden files beside those that the user gave.
    for (const name of names.filter((each) => !each.endsWith('.cnf') && !each.startsWith('.'))) {
      warnings.push(`${join(dir, name)} is ignored, because its name does not end in .cnf.`);
    }
    return names.filter((name) => name.endsWith('.cnf')).map((name) => join(dir, name));
  } catch (error) {
    throw unreadable(dir, error);
  }
}
