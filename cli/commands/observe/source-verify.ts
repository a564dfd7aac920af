/** Runs `phxsql verify --source`, prints its result, and notes it in the cluster for `promote` and `swap`. */
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { addressText, countOf, sentence } from '../../../base/text/wording.ts';
import { compareAccounts } from '../../../migrate/proof/account-proof.ts';
import { compareObjects } from '../../../migrate/proof/object-proof.ts';
import { hasPassed, NOTHING_COMPARED, type Proof, proofLines, sumOf } from '../../../migrate/proof/proof.ts';
import { proveStandby } from '../../../migrate/proof/standby-proof.ts';
import { StandbySnapshots } from '../../../migrate/proof/standby-snapshots.ts';
import { GivenSource } from '../../../migrate/source/given-source.ts';
import { privilegeFaults } from '../../../migrate/source/source-faults.ts';
import { askSiteOnce } from '../../../mysqld/host/connections/site-session.ts';
import { ownSiteOf } from '../../../mysqld/site-facts.ts';
import {
  encodeSource,
  idOfSource,
  type Source,
  sourceIn,
  sourceName,
  wayBackIn,
} from '../../../mysqld/standby-source.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { print, printJson, say as sayLines } from '../../output.ts';
import { type Compared, requireStandbyFollows, sidesWith } from '../standby/compared-sides.ts';
import { accessFaults } from '../standby/side-proof.ts';
import { StandbyClient, type StandbyState } from '../standby/standby-client.ts';
import { applyWithRightSettings } from '../standby/way-back.ts';
import { EXIT_INCOMPLETE, requireLoad, tablesIn, type VerifyFlags } from './verify.ts';

export type SourceVerifyFlags = VerifyFlags & Readonly<{ source: string | true; passwordFile?: string }>;

const CATCH_UP_MS_MAX = 600_000;
const NOTE_MS = 10_000;
const LOCKS = [
  'Tables are read in snapshots, without row locks. If a table looks different, as it does while it is written, the source',
  'gets LOCK TABLES for that table, for about one second at most, and again about every ten seconds until it is read.',
  'That is a READ lock, for which writers wait. If they never pause, it is a WRITE lock, for which queries wait too.',
].join('\n');
const HOLDS = [
  'Tables are read in snapshots, without row locks. If a table looks different, as it does while it is written, all commits',
  'wait until the other side has caught up, for one second at most, and again about every ten seconds until it is read.',
].join('\n');

export async function verifySource(cluster: ClusterClient, flags: SourceVerifyFlags): Promise<number> {
  requireLoad(flags.load);
  const began = { now: cluster.clock.now(), wall: cluster.clock.wall() };
  await using standby = await StandbyClient.open(cluster);
  const state = await standby.poll();
  const isStandby = state.source !== null;
  const other = await otherSide(standby, state, flags);
  const compared = await sidesWith(standby, other, CATCH_UP_MS_MAX);
  const { origin, copy } = compared.sides;
  requireTableAccess(compared, isStandby);
  // A standby cluster keeps its results itself, and this cluster cannot write there.
  const noted = state.source ?? (other.kind === 'mysql' ? wayBackIn(state.view) : null);
  const only = tablesIn(flags);
  const sharedSkips = noted === null ? '' : await skipsOfOrigin(standby, state);
  if (!isStandby && noted?.doubt !== undefined && only.length === 0) await applyWithRightSettings(standby, noted);
  const name = other.addresses.map(addressText).join(', ');
  sayLines(
    isStandby
      ? `Comparing the standby's master with its source at ${name}.\n${LOCKS}`
      : `Comparing ${copy.name} at ${name} with the cluster's master.\n${HOLDS}`,
  );
  const say = (line: string): void => sayLines(oneLine(line));
  using snapshots = new StandbySnapshots(compared.sides, say);
  const ofTables = await proveStandby(snapshots, { only, load: flags.load, say });
  const proof = sumOf([ofTables, ...(only.length === 0 ? [await proveTheRest(snapshots, compared, other)] : [])]);
  const differs = proof.differences.length > 0;
  const passed = ({ doubt }: Source): Partial<Source> => ({
    verifiedAt: began.wall,
    differedAt: undefined,
    sharedSkips,
    doubt: doubt === noted?.doubt ? undefined : doubt,
  });
  // A URL may name another replica of the cluster, which proves nothing about the old server.
  const isOfNoted = noted !== null && (isStandby || sourceName(other) === sourceName(noted));
  if (noted !== null && differs) await note(standby, noted, () => ({ differedAt: cluster.clock.wall() }));
  else if (isOfNoted && hasPassed(proof) && only.length === 0) await note(standby, noted, passed);
  const { count, heldMsMax } = snapshots.locks;
  const tookMs = Math.round(cluster.clock.now() - began.now);
  const got = isStandby
    ? `The source got ${countOf(count, 'table lock')}`
    : `Commits were held ${countOf(count, 'time')}`;
  const locks = `${got}${count === 0 ? '' : `, for ${heldMsMax} ms at most`}.`;
  if (flags.json) await printJson({ source: name, ...proof, locks: count, heldMsMax, tookMs });
  else await print([...proofLines(proof, origin.name), locks].join('\n'));
  return differs ? 1 : hasPassed(proof) ? 0 : EXIT_INCOMPLETE;
}

/** Returns the source of a standby, the old server, or the standby cluster that the URL names. */
async function otherSide(standby: StandbyClient, state: StandbyState, flags: SourceVerifyFlags): Promise<Source> {
  const { source, view } = state;
  if (source !== null) requireStandbyFollows(state);
  const given = flags.source === true ? null : await GivenSource.examine(flags.source, flags.passwordFile ?? '');
  const known = source ?? wayBackIn(view);
  const other = given === null ? known : sourceIn({ source: given.encode(standby.security.clusterSecret) });
  if (other === null || (known === null && other.kind === 'mysql')) {
    throw new PhxError('MEMBER_REFUSED', 'The cluster is not a standby, and keeps no old server to be compared with.', {
      hint: "To compare its standby, give that one's URL after --source, and its secret with --password-file.",
    });
  }
  if (source !== null && other.kind === 'phxsql') {
    throw new PhxError('CONFIG_INVALID', 'The accounts of a standby cannot lock the tables of a PhxSQL cluster.', {
      hint: "Run the command at the source, with this cluster's URL and secret. Or create an account with SELECT and LOCK TABLES on the source, and give --source mysql://USER@HOST:PORT?ssl-ca=FILE, with a read-write port, and --password-file.",
    });
  }
  if (other.kind === 'mysql') return other;
  if ((await askSiteOnce(other, standby.security))?.master?.follows === ownSiteOf(view).id) return other;
  throw new PhxError('MEMBER_REFUSED', 'The cluster at that URL does not follow this one.', {
    hint: '`phxsql status` there shows its source.',
  });
}

/** A copy that proves equal lacks what its origin had skipped before, and nothing else. */
async function skipsOfOrigin({ security }: StandbyClient, { source, view }: StandbyState): Promise<string> {
  if (source === null) return ownSiteOf(view).skipped.toString();
  const facts = source.kind === 'phxsql' ? await askSiteOnce(source, security) : null;
  return facts?.skipped ?? source.sharedSkips ?? '';
}

function requireTableAccess({ sides, reader }: Compared, isStandby: boolean): void {
  const [fault] = reader === null ? [] : privilegeFaults(reader, isStandby ? ['SELECT', 'LOCK TABLES'] : ['SELECT']);
  if (fault === undefined) return;
  throw new PhxError('MYSQL_UNSUITABLE', `Cannot compare: ${fault.what}.`, {
    hint: `Run on ${sides.origin.name}: ${fault.todo};`,
  });
}

/** Accounts give only warnings, because `promote` and `swap` can be told to leave some of them out. */
async function proveTheRest(snapshots: StandbySnapshots, compared: Compared, other: Source): Promise<Proof> {
  const [fault] = accessFaults(compared);
  if (fault !== undefined) {
    const warning = `stored code and accounts were not compared, because ${fault.what}. Fix: ${fault.todo}.`;
    return { ...NOTHING_COMPARED, warnings: [warning] };
  }
  const objects = await compareObjects(snapshots);
  const accounts = await compareAccounts(snapshots, other.kind === 'mysql' ? [other.user] : []);
  return {
    ...NOTHING_COMPARED,
    differences: objects.map(({ name, what, todo }) => ({
      table: name,
      what: `it ${what}. Fix: ${todo}`,
      columns: [],
      key: null,
    })),
    warnings: accounts.map(({ what, todo }) => `${what}. That stops a change of sides. ${sentence(`fix: ${todo}`)}`),
  };
}

/** The result is printed even if the cluster cannot note it. It is dropped if the other side has been replaced since. */
async function note(standby: StandbyClient, of: Source, resultFor: (now: Source) => Partial<Source>): Promise<void> {
  try {
    const state = await standby.poll();
    const now = state.source ?? wayBackIn(state.view);
    if (now?.promoting !== false || (state.source === null && idOfSource(now) !== idOfSource(of))) return;
    const to = encodeSource({ ...now, ...resultFor(now) });
    const record = { name: 'wayBack', from: state.view.sites?.wayBack ?? '', to } as const;
    const isNoted =
      state.source === null
        ? (await standby.clientOf(state).setSiteRecord(record, NOTE_MS)).accepted
        : await standby.change(state, to);
    if (!isNoted) throw new PhxError('UNAVAILABLE', 'The cluster did not confirm it.');
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    sayLines(`warning: this result may not have been noted for phxsql promote and swap. ${reasonOf(error)}`);
  }
}
