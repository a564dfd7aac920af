// Says what a scenario consists of.

import type { Prng } from '../../../../base/prng.ts';

/**
 * A session and what it does. Session 0 has root's privileges, and sessions 1 and 2 share an application's account.
 * Sessions 3 and 4 use the read-only port, with a reader's account and with that of session 0.
 *
 * The text is SQL or one of these commands. Names that begin with $ are filled in for each run (workspace.ts).
 *
 *   \login [SEAT]                    a new connection, at the session's last seat or another one (seat.ts)
 *   \reset, \ping, \use DB           COM_RESET_CONNECTION, COM_PING and COM_INIT_DB
 *   \prepare SQL, \execute           the session's one prepared statement
 *   \elsewhere SQL                   root runs it on the read-write port
 *   \lag                             the replicas stop until a step waits for them
 *   \switchover                      the master changes. The steps `\during SQL` behind it run in its drain.
 *   \locked N                        it changes two rows under LOCK TABLES, and session N reads between the two
 *   \visit SEAT PASSWORD [change]    the guest logs in, or gets there with COM_CHANGE_USER (visit.ts)
 *   \try SQL                         a reader sends what would change a replica. The single server does not get it.
 *   \outlast                         a reader looks for a write that the replicas have lacked for longer than the limit
 *   \cancel SEAT KILL [QUERY]        a reader cancels a statement of a session at that seat (crowd.ts)
 */
export type Step = readonly [session: number, text: string];
export type Scenario = Readonly<{ name: string; eofPackets: boolean; steps: readonly Step[] }>;

/** The first of these that a scenario's steps match is its topic. */
const TOPICS = {
  'across a switchover': /\\switchover/,
  'on the read-only port': /^[34] /m,
  'when they log in from several addresses': /\\visit/,
  'while another session has locked a table': /\\locked/,
  'while replicas lag': /^/,
} as const;
export type Topic = keyof typeof TOPICS;

export const linesOf = (steps: readonly Step[]): string => steps.map((step) => step.join(' ')).join('\n');

export const topicOf = ({ steps }: Scenario): Topic =>
  (Object.keys(TOPICS) as Topic[]).find((topic) => TOPICS[topic].test(linesOf(steps)))!;

export const SESSIONS = [0, 1, 2] as const;
export const ADMIN = 0;
export const READER = 3;
export const ADMIN_AS_READER = 4;

export type Draw = Readonly<{ random: Prng; session: number; locker: number }>;
/** Draws a text for the given session, or steps of any sessions. */
export type Family = (draw: Draw) => string | readonly Step[];
