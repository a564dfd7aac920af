/**
 * MySQL chooses an account by the address of the proxy. A login may go to a server only if the client's own address
 * would choose the same account there. That is checked before the password is tried, so that nobody can guess the
 * password of an account that its address would not get, or have that account blocked.
 */

import { isIP, SocketAddress } from 'node:net';
import { INTERNAL_ACCOUNTS } from '../../../base/accounts.ts';
import { plainAddress } from '../../../base/connections-by-subnet.ts';
import { isLoopback } from '../../../base/topology.ts';
import { isUtf8Collation } from '../../../mysql/binlog/client-charsets.ts';
import { encodeErr } from '../../../mysql/protocol/result.ts';
import type { LoginName } from '../../relay/account-guard.ts';
import type { Backend } from '../../routing/view.ts';
import { LOGIN_ERROR, portError } from './login-errors.ts';

/** Counts as a server that is not ready, so the login is tried again until its time is up. */
export const ACCOUNTS_UNREADABLE = portError(
  LOGIN_ERROR.SHUTDOWN,
  '08S01',
  `cannot check which account your address gets, because ${INTERNAL_ACCOUNTS.proxy} cannot read mysql.user. ` +
    'If init_connect is set, it must succeed for that account too.',
);

/** Writes an address as MySQL does before it compares that with a host. A PROXY header may spell it otherwise. */
export function matchedAddress(address: string): string {
  return address.includes(':') ? plainAddress(new SocketAddress({ address, family: 'ipv6' }).address) : address;
}

/** In swe7 and filename, ASCII bytes can stand for other characters. */
const UNLIKE_ASCII: readonly number[] = [10, 17, 82];

/** False if MySQL may look for another name: it converts names to utf8mb3, drops quotes, and may cut them short. */
export function isReadAsSent({ user, charset }: LoginName): boolean {
  if (user.length > 32 || user.startsWith("'") || UNLIKE_ASCII.includes(charset)) return false;
  return isUtf8Collation(charset) ? !/[\u{10000}-\u{10ffff}\ufffd]/u.test(user) : /^[ -[\]-}]*$/.test(user);
}

/**
 * True if `target` judges the client as a single server would, whatever the accounts are. A client on the node's own
 * loopback would reach a server on another host from the node's address, as the proxy does.
 */
export function needsNoCheck(target: Backend, address: string, sendsHeader: boolean): boolean {
  if (address === '127.0.0.1') return target.host !== '::1';
  if (address === '::1') return !(isIP(target.host) === 4 && isLoopback(target.host));
  return sendsHeader && headerNames(address, target.host);
}

/** Whether a PROXY header can tell the client's address over a connection that has `other` at one end. */
export const headerNames = (address: string, other: string): boolean =>
  !isLoopback(address) && isIP(address) === isIP(other);

/** MySQL's own answer to a wrong password, and to a name without an account for that address. */
export function accessDenied(name: Omit<LoginName, 'charset'> | null, address: string, why = ''): Buffer {
  const { user = '', hasPassword = true } = name ?? {};
  const denied = `Access denied for user '${user.slice(0, 48)}'@'${address}' (using password: ${hasPassword ? 'YES' : 'NO'})`;
  const message = why === '' ? denied : `${denied} (phxsql: ${why})`;
  return encodeErr({ errno: LOGIN_ERROR.ACCESS_DENIED, sqlState: '28000', message });
}

/** Puts the client's address into a server's "Access denied", so that it reads the same as the port's own. */
export function namingClient(err: Buffer, address: string): Buffer {
  const proxy = /(?<=Access denied for user '.*'@')[\da-f.:]+(?='(?: \(using password|\. Account is))/s;
  return Buffer.from(err.toString('latin1').replace(proxy, matchedAddress(address)), 'latin1');
}

export const otherAccount = (name: LoginName, address: string, proxyAddress: string): Buffer =>
  accessDenied(
    name,
    address,
    `MySQL sees the address of the proxy, ${proxyAddress}, which does not get the account that yours would. ` +
      "Give that account a host that matches both, such as '%', and limit addresses with [proxy] allow_from.",
  );

export const unclearName = (name: LoginName | null, address: string): Buffer =>
  accessDenied(
    name,
    address,
    'some accounts depend on the address, and the proxy cannot tell which one this name means. ' +
      'Send the name in utf8mb4 and without quotes.',
  );
