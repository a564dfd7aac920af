/** The check of `phxsql doctor` for accounts whose host makes the proxy refuse some of their clients. */

import { lookup } from 'node:dns/promises';
import ipaddr from 'ipaddr.js';
import { agentLogin, INTERNAL_ACCOUNTS } from '../../../base/accounts.ts';
import { connectToMysql } from '../../../base/system/mysql-connection.ts';
import { isLoopback, type Security } from '../../../base/topology.ts';
import { type ProxyConfig, readNodeConfig } from '../../../config/config.ts';
import { type AccountName, ALLOWS_LOGIN, hostMatches, isAddressPattern } from '../../../mysql/account-match.ts';
import { sourceIn, wayBackIn } from '../../../mysqld/standby-source.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import type { StatusSource } from '../../../observe/status/status-collector.ts';
import { absoluteDir, configFileOf } from '../../local/cluster-dir.ts';
import type { Where } from '../../status-source.ts';
import { type Finding, ok, warning } from './finding.ts';

const CHECK = 'account-hosts';
const SQL_MS = 5_000;
const NAMED_MAX = 10;
const ACCOUNTS_SQL = `SELECT User AS user, Host AS host, ${ALLOWS_LOGIN} AS isUsable FROM mysql.user ORDER BY User, Host`;
const EXPLANATION =
  "MySQL matches user@host against the address of the node's proxy, which refuses a client whose own address would get another account.";

type Account = AccountName & Readonly<{ isUsable: boolean | number }>;

/** All nodes have the same accounts, so this reads them from the first node on this machine that answers. */
export async function judgeAccountHosts(
  source: StatusSource,
  nodes: readonly Readonly<{ host: string }>[],
  replies: ReadonlyMap<number, Reply>,
  where: Where,
): Promise<readonly Finding[]> {
  for (const id of source.nodeDirs.keys()) {
    const reply = replies.get(id);
    const view = reply !== undefined && 'status' in reply ? reply.status.view : undefined;
    const socketPath = view?.agent?.mysqlSocket;
    if (!socketPath) continue;
    const hasPlainServer = (sourceIn(view) ?? wayBackIn(view))?.kind === 'mysql';
    try {
      const { proxy } = readNodeConfig(where.config ?? configFileOf(absoluteDir(where.dir), id));
      const addresses = await Promise.all(nodes.map(({ host }) => sourceAddress(host)));
      return accountHostFindings(await readAccounts(socketPath, source.security), addresses, proxy, hasPlainServer);
    } catch {
      // Other checks report a MySQL, a configuration or a host that cannot be reached.
    }
  }
  return [];
}

/** A connection to any loopback address of IPv4 comes from 127.0.0.1. */
export async function sourceAddress(host: string): Promise<string> {
  const { address, family } = await lookup(host);
  return family === 4 && isLoopback(address) ? '127.0.0.1' : address;
}

async function readAccounts(socketPath: string, security: Security): Promise<readonly Account[]> {
  const connection = await connectToMysql({ socketPath, ...agentLogin(security), connectTimeout: SQL_MS });
  const [rows] = await connection.query({ sql: ACCOUNTS_SQL, timeout: SQL_MS }).finally(() => connection.destroy());
  return rows as Account[];
}

/** With `hasPlainServer`, a server without a proxy has the same accounts: the source, or the old server of a move. */
export function accountHostFindings(
  accounts: readonly Account[],
  proxyAddresses: readonly string[],
  { sendsHeader, limits }: Pick<ProxyConfig, 'sendsHeader'> & { limits: Pick<ProxyConfig['limits'], 'allowFrom'> },
  hasPlainServer = false,
): readonly Finding[] {
  if (sendsHeader) return [ok(CHECK, 0, 'MySQL matches user@host against the address in the PROXY header')];
  const addresses = [...new Set(proxyAddresses)];
  const matchCount = (host: string): number => addresses.filter((address) => hostMatches(host, address)).length;
  const usable = Map.groupBy(
    accounts.filter(({ isUsable }) => isUsable),
    ({ user }) => user,
  );
  const reachable = (user: string): boolean =>
    addresses.every((address) => usable.get(user)?.some(({ host }) => hostMatches(host, address)));
  const internal: readonly string[] = Object.values(INTERNAL_ACCOUNTS);
  const bound = accounts.filter(({ user, host }) => host !== '%' && host !== '' && !internal.includes(user));
  const restricted = bound.filter(({ user, host, isUsable }) => isUsable && !(host === 'localhost' && reachable(user)));
  // Other locked accounts are roles, definers or MySQL's own, and auth_socket is meant for the local socket.
  const shadows = bound.filter(
    ({ user, host, isUsable }) => !isUsable && isAddressPattern(host) && (user === '' || usable.has(user)),
  );
  const unusable = restricted.filter(({ host }) => matchCount(host) === 0);
  const partial = restricted.filter(({ host }) => matchCount(host) > 0 && matchCount(host) < addresses.length);
  const narrow = restricted.filter(
    ({ host }) => matchCount(host) === addresses.length && !coversAll(host, limits.allowFrom),
  );
  const both = `both their clients and all nodes (${addresses.join(', ')})`;
  const change = hasPlainServer
    ? `The old server has the same accounts and no proxy, so widen them no further than to ${both}.`
    : `Use RENAME USER to give them a host that matches ${both}, such as '%'. If the user has such an account already, drop this one instead.`;
  const rename = `${EXPLANATION} ${change} Limit client networks with [proxy] allow_from.`;
  const cost = 'The read-write port also has to end the TLS of other clients, which rules out client certificates.';
  const cases = [
    [unusable, 'no client can log in to these accounts through a proxy', rename],
    [partial, 'these accounts work with only some nodes, and refuse clients outside their hosts', `${rename} ${cost}`],
    [
      narrow,
      'clients outside the hosts of these accounts are refused under their names',
      `If that is what you want, limit [proxy] allow_from to those hosts, which ends this warning. ${rename} ${cost}`,
    ],
    [
      shadows,
      'these accounts allow no login, and keep clients from others of their names',
      'Drop those that are not meant to.',
    ],
  ] as const;
  const findings = cases
    .filter(([found]) => found.length > 0)
    .map(([found, what, remedy]) => warning(CHECK, 0, `${what}: ${names(found)}`, remedy));
  return findings.length > 0
    ? findings
    : [ok(CHECK, 0, 'the host of every account matches the addresses of all proxies')];
}

/** Whether `host` matches the first and the last address of each network. No networks stand for every address. */
function coversAll(host: string, networks: readonly string[]): boolean {
  const ends = (network: string): string[] => {
    if (!network.includes('/')) return [network];
    const family = network.includes(':') ? ipaddr.IPv6 : ipaddr.IPv4;
    return [family.networkAddressFromCIDR(network), family.broadcastAddressFromCIDR(network)].map(String);
  };
  return networks.length > 0 && networks.flatMap(ends).every((address) => hostMatches(host, address));
}

function names(accounts: readonly AccountName[]): string {
  const named = accounts.slice(0, NAMED_MAX).map(({ user, host }) => `'${user}'@'${host}'`);
  return named.join(', ') + (accounts.length > NAMED_MAX ? ` and ${accounts.length - NAMED_MAX} more` : '');
}
