/** Says how a comparison reaches this cluster and the other side, and which of the two takes the writes. */
import { PhxError } from '../../../base/errors.ts';
import type { Security } from '../../../base/topology.ts';
import { logIn } from '../../../compare/node-reader.ts';
import { THE_SOURCE } from '../../../migrate/proof/proof.ts';
import { connectWith } from '../../../migrate/proof/proof-reader.ts';
import type { Server, Sides } from '../../../migrate/proof/sides.ts';
import { byHold, byLock, byQuiet } from '../../../migrate/proof/steady-origin.ts';
import { type ReadingAccount, readerLogin } from '../../../migrate/source/site-reader.ts';
import { grantee, type SourceFacts } from '../../../migrate/source/source-faults.ts';
import { askSiteOnce, openSite } from '../../../mysqld/host/connections/site-session.ts';
import { SourceSession } from '../../../mysqld/host/connections/source-session.ts';
import { ownSiteOf } from '../../../mysqld/site-facts.ts';
import type { Source } from '../../../mysqld/standby-source.ts';
import { sourceAddress } from '../doctor/account-hosts.ts';
import type { StandbyClient, StandbyState } from './standby-client.ts';

const NO_READER = new PhxError('CONFIG_INVALID', 'The standby has no password with which it could read the source.', {
  hint: 'Run `phxsql swap` or `phxsql demote` at the source. Or run `phxsql follow URL --password-file FILE` here once more.',
});
const STILL_WRITES = new PhxError('MEMBER_REFUSED', 'The source still takes writes.', {
  hint: 'Stop the applications first, or run `phxsql swap` at the source.',
});

export type Compared = Readonly<{
  sides: Sides;
  /** What the account on a MySQL server may do there. It is null if the other side is a cluster. */
  reader: Pick<SourceFacts, 'account' | 'grants'> | null;
}>;

/** `other` is the source if this cluster is a standby. Otherwise it is the old server, or the cluster's own standby. */
export async function sidesWith(standby: StandbyClient, other: Source, catchUpMs: number): Promise<Compared> {
  const { security } = standby;
  const state = await standby.poll();
  const isStandby = state.source !== null;
  const name = isStandby ? THE_SOURCE : other.kind === 'mysql' ? 'the old server' : 'the other site';
  const own = await ownServer(standby, state);
  const { login = null, reader = null } = other.kind === 'mysql' ? await accountAt(other, security) : {};
  const theirs =
    login === null ? await otherCluster(name, other, security) : { name, find: async () => connectWith(login) };
  const common = { upkeep: ownSiteOf(state.view).upkeep, catchUpMs };
  if (isStandby) {
    const steady = login === null ? byQuiet(catchUpMs, STILL_WRITES) : byLock(login);
    const requireFollowing = async (): Promise<void> => requireStandbyFollows(await standby.poll());
    return { reader, sides: { ...common, origin: theirs, copy: own, steady, copyMayLead: true, requireFollowing } };
  }
  const steady = byHold(async () => standby.clientOf(await standby.poll()));
  const requireFollowing = (): Promise<void> => requireOtherFollows(name, other, security);
  return { reader, sides: { ...common, origin: own, copy: theirs, steady, copyMayLead: false, requireFollowing } };
}

async function ownServer(standby: StandbyClient, { source, view }: StandbyState): Promise<Server> {
  const { security } = standby;
  const as =
    (account: ReadingAccount): Server['find'] =>
    async () => {
      const master = standby.addressOf(await standby.poll());
      return () => logIn(master, { security, triesAdminPort: account === 'verify' }, account);
    };
  const isWitness = (id: number): boolean =>
    view.members?.some(({ node, kind }) => node === id && kind === 'witness') === true;
  const proxies = await addressesOf(standby.nodes.filter(({ id }) => !isWitness(id)));
  const name = source === null ? 'the cluster' : 'the standby';
  return { name, find: as('verify'), cluster: { findForUsers: as('proxy'), proxies } };
}

/** A read-write port leads to the master. */
async function otherCluster(name: string, site: Source, security: Security): Promise<Server> {
  const { reader } = site;
  if (reader === undefined) throw NO_READER;
  const as =
    (account: ReadingAccount): Server['find'] =>
    async () => {
      const login = readerLogin(site, reader, security, account);
      using session = await SourceSession.open(reader.addresses, login).catch((error: unknown) => {
        // That cluster may be electing a master.
        if (!(error instanceof PhxError) || error.code !== 'MYSQL_DOWN') throw error;
        throw new PhxError('UNAVAILABLE', error.message.replace(THE_SOURCE, name));
      });
      return connectWith(session.options);
    };
  return {
    name,
    find: as('verify'),
    cluster: { findForUsers: as('proxy'), proxies: await addressesOf(reader.addresses) },
  };
}

/** A host whose name is not known at present has no proxy that a client could reach. */
async function addressesOf(nodes: readonly Readonly<{ host: string }>[]): Promise<readonly string[]> {
  const found = await Promise.allSettled(nodes.map(({ host }) => sourceAddress(host)));
  return [...new Set(found.flatMap((each) => (each.status === 'fulfilled' ? each.value : [])))];
}

async function accountAt(
  server: Source,
  security: Security,
): Promise<Readonly<{ login: SourceSession['options']; reader: Compared['reader'] }>> {
  using sessions = new DisposableStack();
  const [session] = (await openSite(server, security)).map((each) => sessions.use(each)) as [SourceSession];
  const column = async (sql: string): Promise<readonly string[]> =>
    (await session.query(sql)).map((row) => String(Object.values(row)[0]));
  const [account = ''] = await column('SELECT CURRENT_USER()');
  return { login: session.options, reader: { account: grantee(account), grants: await column('SHOW GRANTS') } };
}

/** @throws PhxError unless the cluster is a standby whose applier runs */
export function requireStandbyFollows({ source, following }: StandbyState): void {
  if (source === null || source.promoting) throw new PhxError('MEMBER_REFUSED', 'The cluster is no longer a standby.');
  if (following?.state !== 'stopped' || following.error === '') return;
  throw new PhxError('MYSQL_DOWN', `The standby does not follow its source: ${following.error}`, {
    hint: 'It can be compared only while it follows. See `phxsql status`.',
  });
}

async function requireOtherFollows(name: string, other: Source, security: Security): Promise<void> {
  const fault = (await askSiteOnce(other, security))?.master?.fault ?? '';
  if (fault === '') return;
  throw new PhxError('MYSQL_DOWN', `The cluster is not followed by ${name}, because ${fault}`, {
    hint: 'It can be compared only while it follows. See `phxsql status`.',
  });
}
