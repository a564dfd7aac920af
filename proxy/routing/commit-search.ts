// Lets a worker ask the log whether a command took effect before its master was lost (I11).

import type { Clock, Logger } from '../../base/ports.ts';
import { ruleHolds } from '../../base/rules.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { LastCommitsReply } from '../../proto/binlogsvr-types.ts';
import type { CommitsQuestion } from './view.ts';

/** The supervisor gives up before this, so the timeout only matters when a message is lost. */
const RESPONSE_MS_MAX = 10_000;

/** What the port knew before it sent the command. */
export type SentCommand = Readonly<{
  epoch: number;
  connectionId: number;
  /** The log had accepted this many appends, so the command is in none of those. */
  appends: number;
  /** The last GTID set that the master had reported to the session. The command cannot be in that either. */
  listed: string;
  /** The session may have committed something that `listed` does not cover. */
  mayHaveUnlistedCommit: boolean;
}>;

/** `gtidSet` is that of the log, and includes the command. */
export type Verdict =
  | Readonly<{ kind: 'committed'; gtidSet: string }>
  | Readonly<{ kind: 'not committed' }>
  | Readonly<{ kind: 'unknown'; why: string }>;

type Asker = Readonly<{ sent: SentCommand; resolve: (verdict: Verdict) => void }>;

/**
 * A question goes through the supervisor to a binlogsvr. The sessions that ask about the same part of the log in one
 * turn of the event loop share it.
 */
export class CommitSearch {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #send: (question: CommitsQuestion) => void;
  readonly #unsent = new Map<string, Asker[]>();
  readonly #byTicket = new Map<number, Readonly<{ askers: readonly Asker[]; cancel: () => void }>>();
  #ticket = 0;

  constructor(clock: Clock, log: Logger, send: (question: CommitsQuestion) => void) {
    this.#clock = clock;
    this.#log = log;
    this.#send = send;
  }

  /** Ask only after the epoch has ended, because the verdict is 'unknown' until then. Never rejects. */
  verdictOn(sent: SentCommand): Promise<Verdict> {
    if (this.#unsent.size === 0) this.#clock.soon(() => this.#ask());
    const part = `${sent.epoch}/${sent.appends}`;
    const askers = this.#unsent.get(part) ?? [];
    this.#unsent.set(part, askers);
    return new Promise((resolve) => askers.push({ sent, resolve }));
  }

  answered(ticket: number, reply: LastCommitsReply): void {
    const question = this.#byTicket.get(ticket);
    if (question === undefined) return;
    this.#byTicket.delete(ticket);
    question.cancel();
    const doubts: string[] = [];
    for (const [index, { sent, resolve }] of question.askers.entries()) {
      const verdict = judge(sent, reply, reply.gtids[index]);
      if (verdict.kind === 'unknown') doubts.push(verdict.why);
      resolve(verdict);
    }
    if (doubts.length === 0) return;
    this.#log.warn('the log does not tell whether a lost master has committed the last statement of a session', {
      sessions: doubts.length,
      reason: [...new Set(doubts)].join('; '),
    });
  }

  close(): void {
    this.#ask();
    for (const ticket of this.#byTicket.keys()) this.answered(ticket, noAnswer('this node is stopping'));
  }

  #ask(): void {
    for (const askers of this.#unsent.values()) {
      this.#ticket += 1;
      const ticket = this.#ticket;
      const giveUp = (): void => this.answered(ticket, noAnswer('the supervisor does not answer'));
      this.#byTicket.set(ticket, { askers, cancel: this.#clock.after(RESPONSE_MS_MAX, giveUp) });
      const { epoch, appends } = askers[0]!.sent;
      const connectionIds = askers.map(({ sent }) => sent.connectionId);
      this.#send({ kind: 'lastCommits', ticket, request: { epoch, afterAppends: appends, connectionIds } });
    }
    this.#unsent.clear();
  }
}

export const noAnswer = (why: string): LastCommitsReply => ({ doubt: why, gtids: [], gtidSet: '' });

/** `last` is the connection's last transaction in the searched part of the log, or '' if it has none there. */
function judge(sent: SentCommand, { doubt, gtidSet }: LastCommitsReply, last: string | undefined): Verdict {
  if (doubt !== '' || last === undefined) return { kind: 'unknown', why: doubt || 'the answer is incomplete' };
  if (last === '') return { kind: 'not committed' };
  if (GtidSet.parse(sent.listed).contains(last) && ruleHolds('listed-commit-is-an-earlier-one'))
    return { kind: 'not committed' };
  if (sent.mayHaveUnlistedCommit && ruleHolds('unlisted-commit-leaves-a-doubt'))
    return { kind: 'unknown', why: 'an earlier statement of the session may have committed without reporting it' };
  return { kind: 'committed', gtidSet };
}
