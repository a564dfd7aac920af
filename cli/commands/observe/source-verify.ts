/** Runs `phxsql verify --source`, prints its result, and notes it in the cluster for `phxsql promote`. */
import type { ConnectionOptions } from 'mysql2/promise';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import { parsePassword } from '../../../base/text/secret-text.ts';
import { addressText, countOf } from '../../../base/text/wording.ts';
import type { Security } from '../../../base/topology.ts';
import { logIn } from '../../../compare/node-reader.ts';
import { hasPassed, proofLines, THE_SOURCE } from '../../../migrate/proof/proof.ts';
import { proveStandby } from '../../../migrate/proof/standby-proof.ts';
import { type Standby, StandbySnapshots } from '../../../migrate/proof/standby-snapshots.ts';
import { hasPrivilege } from '../../../migrate/source/source-faults.ts';
import { parseSourceUrl } from '../../../migrate/source/source-url.ts';
import { unsealPassword } from '../../../mysqld/host/connections/sealed-password.ts';
import { SourceSession } from '../../../mysqld/host/connections/source-session.ts';
import { encodeSource, type Source } from '../../../mysqld/standby-source.ts';
import { readSecret } from '../../../node/config/secret-file.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { print, printJson, say as sayLines } from '../../output.ts';
import { StandbyClient, type StandbyState } from '../standby/standby-client.ts';
import { EXIT_INCOMPLETE, requireLoad, tablesIn, type VerifyFlags } from './verify.ts';

export type SourceVerifyFlags = VerifyFlags & Readonly<{ source: string | true; passwordFile?: string }>;

const PRIVILEGES = ['SELECT', 'LOCK TABLES'];
const LOCKS = [
  'Tables are read in snapshots, without row locks. If a table looks different, as it does while it is written, the source',
  'gets LOCK TABLES for that table, for about one second at most, and again about every ten seconds until it is read.',
  'That is a READ lock, for which writers wait. If they never pause, it is a WRITE lock, for which queries wait too.',
].join('\n');

export async function verifySource(cluster: ClusterClient, flags: SourceVerifyFlags): Promise<number> {
  requireLoad(flags.load);
  const began = { now: cluster.clock.now(), wall: cluster.clock.wall() };
  await using standby = await StandbyClient.open(cluster);
  const { name, login } = await loginAtSource(followedIn(await standby.poll()), standby.security, flags);
  sayLines(`Comparing the standby's master with its source at ${name}.\n${LOCKS}`);
  const say = (line: string): void => sayLines(oneLine(line));
  using snapshots = new StandbySnapshots(login, standbyOf(standby), say);
  const only = tablesIn(flags);
  const proof = await proveStandby(snapshots, { only, load: flags.load, say });
  const differs = proof.differences.length > 0;
  if (differs) await note(standby, { differedAt: cluster.clock.wall() });
  else if (hasPassed(proof) && only.length === 0)
    await note(standby, { verifiedAt: began.wall, differedAt: undefined });
  const { count, heldMsMax } = snapshots.locks;
  const tookMs = Math.round(cluster.clock.now() - began.now);
  const locks = `The source got ${countOf(count, 'table lock')}${count === 0 ? '' : `, for ${heldMsMax} ms at most`}.`;
  if (flags.json) await printJson({ source: name, ...proof, locks: count, heldMsMax, tookMs });
  else await print([...proofLines(proof, THE_SOURCE), locks].join('\n'));
  return differs ? 1 : hasPassed(proof) ? 0 : EXIT_INCOMPLETE;
}

/** @throws PhxError unless the cluster is a standby whose applier runs */
function followedIn({ source, following }: StandbyState): Source {
  if (source === null || source.promoting) {
    throw new PhxError('MEMBER_REFUSED', 'The cluster is not a standby, so it has no source to be compared with.');
  }
  if (following?.state !== 'stopped' || following.error === '') return source;
  throw new PhxError('MYSQL_DOWN', `The standby does not follow its source: ${following.error}`, {
    hint: 'It can be compared only while it follows. See `phxsql status`.',
  });
}

function standbyOf(standby: StandbyClient): Standby {
  return {
    master: async () => {
      const state = await standby.poll();
      followedIn(state);
      return () => logIn(standby.addressOf(state), { security: standby.security, triesAdminPort: true });
    },
    requireFollowing: async () => void followedIn(await standby.poll()),
  };
}

async function loginAtSource(
  source: Source,
  security: Security,
  flags: SourceVerifyFlags,
): Promise<Readonly<{ name: string; login: ConnectionOptions }>> {
  const given = flags.source === true ? source : parseSourceUrl(flags.source);
  if (given.kind === 'phxsql') {
    throw new PhxError(
      'CONFIG_INVALID',
      'The account with which a standby follows a PhxSQL cluster cannot read tables.',
      {
        hint: `Create one with ${PRIVILEGES.join(' and ')} on the source, and give --source mysql://USER@HOST:PORT, with a read-write port, and --password-file.`,
      },
    );
  }
  const { passwordFile } = flags;
  const password =
    passwordFile === undefined
      ? unsealPassword(source.sealedPassword, security).password
      : parsePassword(readSecret(passwordFile), passwordFile);
  using session = await SourceSession.open(given.addresses, { ...given, password });
  const grants = (await session.query('SHOW GRANTS')).map((row) => String(Object.values(row)[0]));
  const missing = PRIVILEGES.filter((privilege) => !hasPrivilege({ grants }, privilege)).join(', ');
  if (missing === '') return { name: addressText(session.address), login: session.options };
  const account = / TO (\S+)/.exec(grants[0] ?? '')?.[1] ?? given.user;
  throw new PhxError('MYSQL_UNSUITABLE', `Cannot compare: ${account} lacks ${missing} on the source.`, {
    hint: `Run there: GRANT ${missing} ON *.* TO ${account};`,
  });
}

/** The result is printed even if the cluster cannot note it. */
async function note(standby: StandbyClient, times: Pick<Source, 'verifiedAt' | 'differedAt'>): Promise<void> {
  try {
    const state = await standby.poll();
    if (state.source?.promoting !== false) return;
    if (await standby.change(state, encodeSource({ ...state.source, ...times }))) return;
    throw new PhxError('UNAVAILABLE', 'The cluster did not confirm it.');
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    sayLines(`warning: this result may not have been noted for phxsql promote. ${reasonOf(error)}`);
  }
}
