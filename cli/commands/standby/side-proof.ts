/** The proof that `promote`, `demote` and `swap` make before they stop any write (docs/MIGRATE.md#the-proof). */
import { unlessAborted } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { countOf, timeText } from '../../../base/text/wording.ts';
import { SideComparison } from '../../../migrate/proof/side-comparison.ts';
import { readerFaults, TO_READ_ALL } from '../../../migrate/source/source-faults.ts';
import type { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import type { Fault } from '../../../mysqld/datadir/adoption.ts';
import { faultsText } from '../../../mysqld/host/offline/copy-source.ts';
import { lastComparedAt, type Source } from '../../../mysqld/standby-source.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { say } from '../../output.ts';
import { type Compared, sidesWith } from './compared-sides.ts';
import type { StandbyClient } from './standby-client.ts';

/** A refusal lists this many faults, and counts the rest. */
const NAMED_MAX = 20;

export type ProofFlags = Readonly<{ timeout: number; ignoreAccount?: readonly string[] }>;

export type SideProof = Disposable &
  Readonly<{
    /** What the side that takes the writes had executed before the comparison began. The proof covers all its DDL. */
    provedAt: GtidSet;
    /** The time at which the first one began. The `Source` that comes of the change of sides keeps it. */
    comparedAt: number;
    /** Compares what DDL and account statements have changed since, and moves `provedAt` on, or throws a refusal. */
    renew: () => Promise<void>;
    /** Does the same for a side that has everything. It needs one query if there was no such statement. */
    finish: (limitMs?: number) => Promise<void>;
  }>;

/**
 * Compares the accounts, definitions, engines and risky rows of this cluster and `other`, while writes go on. `other` is
 * the source of a standby, or else the side that is to take the cluster's writes. Call it when the side that follows is
 * known to do so. A cluster tells its own `comparedAt` among its facts.
 * @throws PhxError with the refusal and its remedies
 */
export async function proveOtherSide(
  cluster: ClusterClient,
  standby: StandbyClient,
  other: Source,
  flags: ProofFlags,
): Promise<SideProof> {
  const { source } = await standby.poll();
  const refusal = source === null ? 'Nothing was changed' : 'Nothing was promoted';
  const refusing = <T>(work: () => Promise<T>): Promise<T> =>
    cluster.unlessInterrupted(work).catch((error: unknown) => Promise.reject(unproved(refusal, error)));
  if (other.differedAt !== undefined) throw knownDifference(refusal, other.differedAt);
  const comparedAt = cluster.clock.wall();
  const compared = await refusing(() => sidesWith(standby, other, flags.timeout * 1000));
  const { origin, copy } = compared.sides;
  requireNone(
    `${refusal}, because ${source === null ? copy.name : origin.name} cannot be compared:`,
    accessFaults(compared),
  );
  using opened = new DisposableStack();
  const comparison = opened.use(
    new SideComparison(compared.sides, {
      comparedAt: lastComparedAt(other),
      // The account with which the cluster reaches a server is no application's, and has privileges of its own there.
      ignoredAccounts: [...(other.kind === 'mysql' ? [other.user] : []), ...(flags.ignoreAccount ?? [])],
      say: (line) => say(oneLine(line)),
    }),
  );
  const mismatch = `${refusal}, because ${copy.name} is not proved fit to replace ${origin.name}:`;
  say(`Comparing ${copy.name} with ${origin.name}.`);
  const provedAt = await refusing(() => comparison.catchUp());
  requireNone(mismatch, await refusing(() => comparison.run()));
  const { definitions, contents } = comparison.counts;
  say(
    `The accounts, the stored code, the definitions of ${countOf(definitions, 'table')} and the rows of ${contents} are equal.`,
  );
  const kept = opened.move();
  const proof = {
    provedAt,
    comparedAt,
    renew: async (): Promise<void> => {
      const executed = await refusing(() => comparison.catchUp());
      requireNone(mismatch, await refusing(() => comparison.run()));
      proof.provedAt = executed;
    },
    finish: async (limitMs?: number): Promise<void> => {
      const late = new PhxError('TIMEOUT', 'DDL has changed too much in the last moment.', {
        hint: 'Pause the DDL, and run the command again.',
      });
      const signal = limitMs === undefined ? new AbortController().signal : AbortSignal.timeout(limitMs);
      const run = (): Promise<readonly Fault[]> =>
        unlessAborted(signal, 'too late', comparison.run()).catch((error: unknown) =>
          Promise.reject(signal.aborted ? late : error),
        );
      requireNone(mismatch, await refusing(run));
    },
    [Symbol.dispose]: (): void => kept.dispose(),
  };
  return proof;
}

/** A GRANT on the side that takes the writes reaches the other one too. Only that side gets locks. */
export function accessFaults({ sides: { origin }, reader }: Compared): readonly Fault[] {
  if (reader === null) return [];
  const needed = origin.cluster === undefined ? [...TO_READ_ALL, 'LOCK TABLES'] : TO_READ_ALL;
  return readerFaults(reader, needed).map(({ what, todo }) => ({ what, todo: `on ${origin.name}, ${todo}` }));
}

function requireNone(refusal: string, faults: readonly Fault[]): void {
  if (faults.length === 0) return;
  const named = faults.slice(0, NAMED_MAX).map(({ what, todo }) => ({ what: oneLine(what), todo: oneLine(todo) }));
  const more = faults.length > NAMED_MAX ? `\n  and ${faults.length - NAMED_MAX} more` : '';
  throw new PhxError('MYSQL_UNSUITABLE', faultsText(refusal, named) + more, { hint: 'Then run the command again.' });
}

const knownDifference = (refusal: string, at: number): PhxError =>
  new PhxError('MEMBER_REFUSED', `${refusal}: phxsql verify --source found a difference at ${timeText(at)}.`, {
    hint: 'Mend what it names (docs/MIGRATE.md#mend-a-table), and run it without --table until it passes.',
  });

/** What cannot be compared is not proved. */
function unproved(refusal: string, error: unknown): unknown {
  if (!(error instanceof PhxError)) return error;
  const hint = error.hint ?? 'Run the command again when both sides answer, and no DDL runs.';
  return new PhxError(error.code, `${refusal}, because the two sides could not be compared: ${error.message}`, {
    hint,
  });
}
