// `phxsql log search`: lists the transactions that fit some criteria.

import { readHead } from '../../../backup/archive/head.ts';
import {
  type ChangeKind,
  type Criteria,
  type Found,
  type RowChange,
  searchArchive,
  searchLog,
} from '../../../backup/archive/search.ts';
import { exactTime, parseTime } from '../../../backup/archive/typed-time.ts';
import { PhxError } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { countOf } from '../../../base/text/wording.ts';
import { print, printJson, say } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { openChosenTarget } from './chosen-target.ts';
import { nodeWithTheLog } from './node-with-log.ts';

export type SearchFlags = Where &
  Readonly<{
    since?: string;
    until?: string;
    table?: readonly string[];
    kind?: readonly ChangeKind[];
    match?: string;
    minRows?: number;
    max: number;
    from?: string;
    keyFile?: string;
    json?: true;
  }>;

const STATEMENT_CHARS_MAX = 200;
const DONE: Readonly<Record<ChangeKind, string>> = {
  ddl: 'changed',
  insert: 'inserted',
  update: 'updated',
  delete: 'deleted',
};

export async function searchTransactions(flags: SearchFlags): Promise<void> {
  const { table: tables, kind: kinds, match, minRows, max } = flags;
  const [sinceMs, untilMs] = [flags.since, flags.until].map(momentOf);
  if (sinceMs !== undefined && untilMs !== undefined && sinceMs > untilMs) {
    throw new PhxError('CONFIG_INVALID', '--since is later than --until.');
  }
  let newest: Found[] = [];
  let count = 0;
  for await (const found of search(flags, { sinceMs, untilMs, tables, kinds, match, minRows })) {
    count += 1;
    if (newest.push(found) >= 2 * max) newest = newest.slice(-max);
  }
  newest = newest.slice(-max);
  if (count > max) say(`These are the newest ${max} of ${count} transactions. Narrow the search, or raise --max.`);
  if (flags.json) return printJson(newest);
  for (const found of newest) await print(lineOf(found));
  if (count > 0) say('To undo one of them and everything after it, give its GTID to `phxsql restore --before-gtid`.');
  else
    say(`No transaction matches.${flags.from === undefined ? ' Older ones may be in the archive: add --from.' : ''}`);
}

function momentOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const { ms, note } = parseTime(text);
  say(note);
  return ms;
}

async function* search(flags: SearchFlags, criteria: Criteria): AsyncGenerator<Found> {
  if (flags.from === undefined) return yield* searchLog(await nodeWithTheLog(flags), criteria);
  using archive = await openChosenTarget(flags, 'from');
  if ((await readHead(archive)) === null) throw new PhxError('CONFIG_INVALID', `${archive.target.url} has no archive.`);
  yield* searchArchive(archive, criteria);
}

function lineOf({ committedAt, gtid, statement, schema, changes }: Found): string {
  const flat = statement.replace(/\s*[\t\n\r]\s*/g, ' ');
  const text = flat.length > STATEMENT_CHARS_MAX ? `${flat.slice(0, STATEMENT_CHARS_MAX)}…` : flat;
  const said = [...(text === '' ? [] : [schema === '' ? text : `in ${schema}: ${text}`]), ...changes.map(changeText)];
  const what = said.join('; ') || 'a compressed transaction that is too large to inspect';
  return oneLine(`${exactTime(Date.parse(committedAt))}  ${gtid}  ${what}`);
}

const changeText = ({ table, kind, rows }: RowChange): string =>
  `${table}: ${rows === null ? 'rows' : countOf(rows, 'row')} ${DONE[kind]}`;
