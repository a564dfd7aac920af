/** Compares the accounts of two running sides, and finds those that could not log in after a change of sides. */
import { isLoopback } from '../../base/topology.ts';
import { hostMatches, isAddressPattern } from '../../mysql/account-match.ts';
import { accountList, NEW_PASSWORD_SQL } from '../../mysqld/accounts/lost-passwords.ts';
import type { Fault } from '../../mysqld/datadir/adoption.ts';
import { LOCAL_PLUGINS } from '../accounts/accounts.ts';
import { type Account, type Accounts, accountsAt } from './account-reader.ts';
import { lastingDifferences, readBoth } from './lasting-differences.ts';
import { ORIGIN } from './proof-reader.ts';
import type { StandbySnapshots } from './standby-snapshots.ts';

export type AccountFault = 'missing' | 'extra' | 'differs' | 'password' | 'plugin' | 'tls' | 'host';

/** Each of `ignored` is `user@host`, or `user` for any host. */
export async function compareAccounts(
  snapshots: StandbySnapshots,
  ignored: readonly string[],
): Promise<readonly Fault[]> {
  const { origin, copy } = snapshots.sides;
  const found = await lastingDifferences(async () => {
    const both = await readBoth(snapshots, (reader) => accountsAt(reader, reader.side === ORIGIN ? origin : copy));
    // With the accounts themselves, a password that is changed again and again does not look like one difference.
    const details = (name: string): readonly unknown[] => both.map(({ byName }) => byName.get(name));
    return new Map([...accountFaults(...both, ignored)].map(([name, fault]) => [name, { fault, of: details(name) }]));
  });
  const unused = 'If no application uses one, lock it there, or leave it out with --ignore-account';
  const texts: Readonly<Record<AccountFault, readonly [what: string, todo: string]>> = {
    missing: [`are missing on ${copy.name}`, `on ${origin.name}, run DROP USER IF EXISTS, and create them again`],
    extra: [`exist only on ${copy.name}`, `run DROP USER IF EXISTS on ${origin.name}, or add --ignore-account`],
    differs: [
      `have another password, lock, limit or grant on ${copy.name}`,
      `drop them on ${origin.name}, and create them again with their grants. If the difference is meant, add --ignore-account`,
    ],
    password: [
      `have no password on ${copy.name}, whose MySQL lacks their authentication plugin`,
      `run ${NEW_PASSWORD_SQL} on ${origin.name}. ${unused}`,
    ],
    plugin: [
      `need an authentication plugin that is not loaded on ${copy.name}`,
      `load it, or run ${NEW_PASSWORD_SQL} on ${origin.name}. ${unused}`,
    ],
    tls: [
      `require TLS, which ${copy.name} does not offer`,
      `turn TLS on, or run ALTER USER … REQUIRE NONE on ${origin.name}`,
    ],
    host: [
      `could not log in to ${copy.name}, where MySQL sees a client at the address of a node (${copy.cluster?.proxies.join(', ')})`,
      `on ${origin.name}, use RENAME USER to give each a host that matches both its clients and all of those addresses. With '%', it would be open to every host there too. ${unused}`,
    ],
  };
  return [...Map.groupBy(found, ([, { fault }]) => fault)].map(([fault, accounts]) => ({
    what: `these accounts ${texts[fault][0]}: ${accountList(accounts.map(([name]) => name))}`,
    todo: texts[fault][1],
  }));
}

/** Returns the first fault of each account that has one. */
export function accountFaults(
  origin: Accounts,
  copy: Accounts,
  ignored: readonly string[],
): ReadonlyMap<string, AccountFault> {
  const hostsOf = Map.groupBy(
    [...copy.byName.values()].filter(({ isLocked }) => !isLocked),
    ({ user }) => user,
  );
  const isReachable = (user: string): boolean =>
    (copy.proxies ?? []).every((address) => hostsOf.get(user)?.some(({ host }) => hostMatches(host, address)));
  const faultOf = (ours: Account | undefined, theirs: Account | undefined): AccountFault | null => {
    const { user, host } = (ours ?? theirs) as Account;
    if (ignored.includes(user) || ignored.includes(`${user}@${host}`)) return null;
    const logsIn = ours !== undefined && canLogIn(ours, origin);
    // Release 0.5.0 gave such an account a random password.
    const hasLostPlugin = logsIn && theirs?.plugin !== ours.plugin && !copy.plugins.includes(ours.plugin);
    if (logsIn && theirs !== undefined && (theirs.password === null || hasLostPlugin)) return 'password';
    // A cluster makes a root of its own, and the old server has one only as a definer.
    if (user === 'root') return null;
    if (ours === undefined) return theirs?.isLocked ? null : 'extra';
    if (theirs === undefined) return 'missing';
    if (!isSame(ours, theirs, logsIn)) return 'differs';
    if (!logsIn) return null;
    if (!copy.plugins.includes(theirs.plugin)) return 'plugin';
    if (theirs.needsTls && !copy.hasTls) return 'tls';
    // The clients of a local account will come from elsewhere. Others are refused unless the proxies match their host.
    const isLocal = isLoopback(host) || !isAddressPattern(host);
    const works = isLocal ? isReachable(user) : (copy.proxies ?? []).every((address) => hostMatches(host, address));
    return works ? null : 'host';
  };
  const names = [...new Set([...origin.byName.keys(), ...copy.byName.keys()])].sort();
  return new Map(
    names.flatMap((name) => {
      const fault = faultOf(origin.byName.get(name), copy.byName.get(name));
      return fault === null ? [] : [[name, fault] as const];
    }),
  );
}

/** A change of sides takes nothing from an account that no client can use now. */
function canLogIn({ isLocked, password, plugin, host }: Account, { plugins, proxies }: Accounts): boolean {
  const hasPlugin = plugins.includes(plugin) && !LOCAL_PLUGINS.includes(plugin);
  return (
    !isLocked && password !== null && hasPlugin && (proxies?.some((address) => hostMatches(host, address)) ?? true)
  );
}

/** An account that nobody can use may have lost its password on one side, and be locked there for that reason. */
function isSame(ours: Account, theirs: Account, logsIn: boolean): boolean {
  const hasSameLogin =
    ours.plugin === theirs.plugin && ours.password === theirs.password && ours.isLocked === theirs.isLocked;
  const isShut = theirs.isLocked || theirs.password === null || (ours.password === null && !ours.isLocked);
  if (!(hasSameLogin || (!logsIn && isShut)) || ours.options !== theirs.options) return false;
  // Only a server knows which of its grants are revocable. The cluster has one other grant, or none, for each of them.
  const [server, cluster] = theirs.revocable.length > 0 ? [theirs, ours] : [ours, theirs];
  const revoked = new Set(server.grants).difference(new Set(cluster.grants));
  const instead = new Set(cluster.grants).difference(new Set(server.grants));
  return revoked.isSubsetOf(new Set(server.revocable)) && instead.size <= revoked.size;
}
