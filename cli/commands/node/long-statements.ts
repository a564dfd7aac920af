// Looks for long statements and large transactions before a switchover or a stop interrupts them.

import { createInterface } from 'node:readline/promises';
import { delay } from '../../../base/async.ts';
import type { NodeId } from '../../../base/brands.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports.ts';
import { durationText } from '../../../base/text/wording.ts';
import { sessionText } from '../../../binlogsvr/drain/ended-sessions.ts';
import { describeDdl } from '../../../observe/status/applier-status.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import type { BusySession, BusySessionsReply } from '../../../proto/binlogsvr-types.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { say } from '../../output.ts';

/** A statement that has run for this long is unlikely to finish during the drain. */
const LONG_MS = 1000;
/** The old master takes about a second to roll back this many rows, and the next one as long to apply them. */
const LARGE_ROWS = 20_000;
/** Large transactions get this long to finish, or as long as the drain would give them. Writes go on meanwhile. */
const LARGE_WAIT_MS = 5000;
/** A stop simply waits for a replicated DDL statement that is younger than this. */
const LONG_DDL_MS = 10_000;
const POLL_MS = 500;
const ASK_MS_MAX = 5000;

export type Consent = Readonly<{ yes?: true; force?: true; drain?: number }>;

export const isAtTerminal = (): boolean => process.stdin.isTTY === true && process.stderr.isTTY === true;

export async function isConfirmed(question: string): Promise<boolean> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // At a prompt, the terminal passes Ctrl-C on as a key, and sends no signal.
  const abort = new AbortController();
  terminal.once('SIGINT', () => {
    abort.abort();
    process.emit('SIGINT', 'SIGINT');
  });
  // Ctrl-D rejects the question.
  const answer = await terminal.question(`${question} (yes/no) `, { signal: abort.signal }).catch(() => 'no');
  terminal.close();
  return /^y(es)?$/i.test(answer.trim());
}

const isLarge = ({ rowsChanged = 0 }: BusySession): boolean => rowsChanged >= LARGE_ROWS;

const describe = (session: BusySession): string =>
  sessionText(session) +
  (isLarge(session) ? `, in a transaction that has changed ${session.rowsChanged?.toLocaleString('en')} rows` : '');

/**
 * At a terminal, it asks about long statements and large transactions. Otherwise it refuses if a large transaction does
 * not finish soon. Both come before the drain, so that no client waits. With `leaving`, it looks only if that node is
 * the master.
 * @throws PhxError CANCELLED, MEMBER_REFUSED
 */
export async function confirmLongStatements(
  cluster: ClusterClient,
  { yes, force, drain }: Consent,
  leaving?: number,
): Promise<void> {
  if (yes || (force && !isAtTerminal())) return;
  const { master, nodes } = await cluster.status(ASK_MS_MAX);
  const node = nodes.find(({ id }) => id === master);
  if (node === undefined || master !== (leaving ?? master)) return;
  await using client = cluster.node(node);
  const list = (): Promise<BusySessionsReply> =>
    cluster.unlessInterrupted(() =>
      client.busySessions({}, ASK_MS_MAX).catch((error: unknown) => {
        say(`warning: Node ${master} did not list its long statements (${reasonOf(error)}).`);
        return { sessions: [], drainMs: 0 };
      }),
    );
  const { sessions, drainMs } = await list();
  if (!isAtTerminal())
    return await awaitLarge(cluster.clock, sessions.filter(isLarge), list, Math.max(LARGE_WAIT_MS, drain ?? drainMs));
  if (!sessions.some((each) => each.statementMs >= LONG_MS || isLarge(each))) return;
  const long = sessions.filter((each) => each.ageMs >= LONG_MS || isLarge(each));
  say(`The switchover ends these sessions, unless they finish within ${durationText(drain ?? drainMs)}:`);
  for (const session of long) say(`  ${describe(session)}`);
  if (!(await isConfirmed('Switch over anyway?'))) {
    throw new PhxError('CANCELLED', `The switchover was not done, and node ${master} is still the master.`);
  }
}

/** It does not wait for transactions that begin later, because a stream of them might never pause. */
async function awaitLarge(
  clock: Clock,
  found: readonly BusySession[],
  list: () => Promise<BusySessionsReply>,
  limitMs: number,
): Promise<void> {
  for (const session of found) say(`Waiting up to ${durationText(limitMs)} for ${describe(session)}.`);
  const deadline = clock.now() + limitMs;
  for (let open = found; open.length > 0;) {
    if (clock.now() >= deadline) {
      const what = `A switchover would roll back a large transaction: ${open.map(describe).join('; ')}.`;
      throw new PhxError('MEMBER_REFUSED', `${what} No session was ended.`, {
        hint: 'Try again when it has finished, or add --yes to end it.',
      });
    }
    await delay(clock, POLL_MS);
    const ages = new Map(open.map(({ id, ageMs }) => [id, ageMs]));
    open = (await list()).sessions.filter((each) => isLarge(each) && each.ageMs >= (ages.get(each.id) ?? Infinity));
  }
}

/** A replica stops only after its applier has finished a DDL statement, which can take hours. @throws PhxError MEMBER_REFUSED */
export function requireNoReplicatedDdl(
  node: number,
  replies: ReadonlyMap<NodeId, Reply>,
  what: string,
  { yes, force }: Consent,
): void {
  const reply = replies.get(node as NodeId);
  const view = reply === undefined || 'error' in reply ? null : reply.status.view;
  if (yes || force || !view?.agentAlive || !view.agent?.ddl?.gtid || view.agent.ddl.ms < LONG_DDL_MS) return;
  throw new PhxError(
    'MEMBER_REFUSED',
    `Cannot ${what} node ${node}, whose applier has been ${describeDdl(view.agent.ddl)}.`,
    {
      hint: 'Try again when `phxsql status` no longer shows that. With --yes, the node may have to apply it again from the start.',
    },
  );
}
