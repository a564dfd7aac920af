import type { NodeId } from '../../../base/brands.ts';
import type { LogLine, LogPage } from '../../../observe/log-reader.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import type { LogsRequest } from '../../../proto/binlogsvr-types.ts';
import { type Finding, fault } from './finding.ts';

/**
 * Finds in a node's logs why it cannot serve. A node that fails to start tries again and again, so its status often
 * says only that it is starting.
 */

const PROCESSES = ['supervisor', 'binlogsvr', 'agent'] as const;
const MYSQLD_LINES = 300;
const PROCESS_LINES = 20;
/** An older error that other lines follow is not the reason for the present state. */
const RECENT_MS = 120_000;
const MYSQLD_BEGINS = /\[MY-010116\]/;
const MYSQLD_READY = /\[MY-010931\]/;
const MYSQLD_ERROR = /\[ERROR\] \[MY-\d+\] \[\w+\] (.*)$/;

/** The error that has made a node replace its data needs nothing from the operator. */
export function isCloning(reply: Reply | undefined): boolean {
  const agent = reply !== undefined && 'status' in reply ? reply.status.view.agent : null;
  return Boolean(agent?.cloneBase) || agent?.reclone?.waitsFor === 'donor';
}

export async function judgeLogs(
  node: NodeId,
  read: (request: LogsRequest) => Promise<LogPage>,
  now: number,
  where: string,
): Promise<readonly Finding[]> {
  // The logs of a node that is down on another host cannot be read, and that it is down has been reported.
  const linesOf = (process: string, lines: number): Promise<readonly LogLine[]> =>
    read({ process, lines, cursor: '' }).then(
      (page) => page.lines,
      () => [],
    );
  const remedy = (process: string): string =>
    `Fix that error. \`phxsql logs --node ${node} --process ${process}${where}\` shows the lines around it.`;
  const findings: Finding[] = [];
  const error = mysqldError(await linesOf('mysqld', MYSQLD_LINES));
  if (error !== '') findings.push(fault('start', node, `mysqld cannot start: ${error}`, remedy('mysqld')));
  for (const process of PROCESSES) {
    const fatal = fatalError(await linesOf(process, PROCESS_LINES), now);
    if (fatal !== '') findings.push(fault('start', node, `its ${process} process exited: ${fatal}`, remedy(process)));
  }
  return findings;
}

/**
 * Returns the first error of the last start that failed, unless mysqld has come up since. Later errors follow from it.
 */
export function mysqldError(lines: readonly LogLine[]): string {
  let [error, ready, isNewStart] = ['', false, true];
  for (const { text } of lines) {
    if (MYSQLD_BEGINS.test(text)) [ready, isNewStart] = [false, true];
    if (MYSQLD_READY.test(text)) [error, ready] = ['', true];
    const said = MYSQLD_ERROR.exec(text)?.[1];
    if (said !== undefined && !ready && isNewStart) [error, isNewStart] = [said.trim(), false];
  }
  return error;
}

/** Returns the message with which one of our processes last exited (cli/main.ts prints it). */
export function fatalError(lines: readonly LogLine[], now: number): string {
  const index = lines.findLastIndex(({ text }) => text.startsWith('phxsql: '));
  const rest = index < 0 ? [] : lines.slice(index);
  const end = rest.findIndex(({ text }) => text.startsWith('{'));
  if (rest[0] === undefined || (end >= 0 && now - rest[0].at > RECENT_MS)) return '';
  const message = rest.slice(0, end < 0 ? undefined : end).filter(({ text }) => !/^\s+at /.test(text));
  return message
    .map(({ text }) => text.trim())
    .join(' ')
    .slice('phxsql: '.length);
}
