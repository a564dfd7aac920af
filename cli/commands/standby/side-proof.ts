/** The proof that `promote`, `demote` and `swap` make before they stop any write (docs/MIGRATE.md#the-proof). */
import { unlessAborted } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { countOf, timeText } from '../../../base/text/wording.ts';
import { SideComparison, type Terms } from '../../../migrate/proof/side-comparison.ts';
import type { Sides } from '../../../migrate/proof/sides.ts';
import { readerFaults, TO_READ_ALL } from '../../../migrate/source/source-faults.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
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

/** Compares the accounts, definitions, engines and risky rows of this cluster and another side, while writes go on. */
export class SideProof implements Disposable {
  /** The time at which it began. The `Source` that comes of the change of sides keeps it. */
  readonly comparedAt: number;
  /** What the side that takes the writes had executed before the last comparison began. The proof covers all its DDL. */
  provedAt = GtidSet.EMPTY;
  readonly #cluster: ClusterClient;
  readonly #comparison: SideComparison;
  readonly #refusal: string;
  readonly #mismatch: string;

  private constructor(cluster: ClusterClient, refusal: string, sides: Sides, terms: Terms) {
    this.comparedAt = cluster.clock.wall();
    this.#cluster = cluster;
    this.#comparison = new SideComparison(sides, terms);
    this.#refusal = refusal;
    this.#mismatch = `${refusal}, because ${sides.copy.name} is not proved fit to replace ${sides.origin.name}:`;
  }

  /**
   * `other` is the source of a standby, or else the side that is to take the cluster's writes. Call it when the side that
   * follows is known to do so. @throws PhxError with the refusal and its remedies
   */
  static async make(
    cluster: ClusterClient,
    standby: StandbyClient,
    other: Source,
    flags: ProofFlags,
  ): Promise<SideProof> {
    const { source } = await standby.poll();
    const refusal = source === null ? 'Nothing was changed' : 'Nothing was promoted';
    if (other.differedAt !== undefined) throw knownDifference(refusal, other.differedAt);
    const compared = await refusing(cluster, refusal, () => sidesWith(standby, other, flags.timeout * 1000));
    const { origin, copy } = compared.sides;
    const otherName = source === null ? copy.name : origin.name;
    requireNone(`${refusal}, because ${otherName} cannot be compared:`, accessFaults(compared));
    using opened = new DisposableStack();
    const proof = opened.use(
      new SideProof(cluster, refusal, compared.sides, {
        comparedAt: lastComparedAt(other),
        // The account with which the cluster reaches a server is no application's, and has privileges of its own there.
        ignoredAccounts: [...(other.kind === 'mysql' ? [other.user] : []), ...(flags.ignoreAccount ?? [])],
        say: (line) => say(oneLine(line)),
      }),
    );
    say(`Comparing ${copy.name} with ${origin.name}.`);
    await proof.renew();
    const { definitions, contents } = proof.#comparison.counts;
    say(
      `The accounts, the stored code, the definitions of ${countOf(definitions, 'table')} and the rows of ${contents} are equal.`,
    );
    opened.move();
    return proof;
  }

  /** Compares what DDL and account statements have changed since the last time. @throws PhxError */
  async renew(): Promise<void> {
    const executed = await refusing(this.#cluster, this.#refusal, () => this.#comparison.catchUp());
    await this.finish();
    this.provedAt = executed;
  }

  /** Does the same for a side that has everything. It needs one query if there was no such statement. */
  async finish(limitMs?: number): Promise<void> {
    const signal = limitMs === undefined ? new AbortController().signal : AbortSignal.timeout(limitMs);
    const run = (): Promise<readonly Fault[]> =>
      unlessAborted(signal, 'too late', this.#comparison.run()).catch((error: unknown) => {
        if (!signal.aborted) throw error;
        throw new PhxError('TIMEOUT', 'DDL has changed too much in the last moment.', {
          hint: 'Pause the DDL, and run the command again.',
        });
      });
    requireNone(this.#mismatch, await refusing(this.#cluster, this.#refusal, run));
  }

  [Symbol.dispose](): void {
    this.#comparison[Symbol.dispose]();
  }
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
function refusing<T>(cluster: ClusterClient, refusal: string, work: () => Promise<T>): Promise<T> {
  return cluster.unlessInterrupted(work).catch((error: unknown) => {
    if (!(error instanceof PhxError)) throw error;
    throw new PhxError(error.code, `${refusal}, because the two sides could not be compared: ${error.message}`, {
      hint: error.hint ?? 'Run the command again when both sides answer, and no DDL runs.',
    });
  });
}
