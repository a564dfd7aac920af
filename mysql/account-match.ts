/** Finds the account that MySQL chooses for a login, on a server that runs with skip_name_resolve. */

import { setBounded } from '../base/bounded-map.ts';

export type AccountName = Readonly<{ user: string; host: string }>;

/** The condition for a row of mysql.user whose account a client can get over TCP. */
export const ALLOWS_LOGIN = "(account_locked = 'N' AND plugin NOT IN ('auth_socket', 'mysql_no_login'))";

/** The condition for a row of mysql.user whose plugin is none of MySQL's own for passwords. */
export const HAS_FOREIGN_PLUGIN = "plugin NOT IN ('caching_sha2_password', 'sha256_password', 'mysql_native_password')";

/** The forms of an IPv4 host, in the order in which MySQL tries them. */
const FORM = { ADDRESS: 0, CIDR: 1, NETMASK: 2, OTHER: 3 } as const;
const FULL_MASK = 0xffff_ffff;

const MATCHERS_MAX = 50_000;
/** Each login compares an address with every host, of which there may be thousands. */
const matchers = new Map<string, (address: string, ipv4: number | null) => boolean>();

type Subnet = Readonly<{ form: number; address: number; mask: number }>;

/**
 * Returns the matching account with the most specific host, preferring a named user. It returns several if their
 * subnets differ only in the mask, because versions disagree there: 9.7.4 takes the longest mask, and 8.4.2 does not.
 */
export function matchAccounts<T extends AccountName>(accounts: readonly T[], user: string, address: string): T[] {
  const matching = accounts.filter(
    (each) => (each.user === user || each.user === '') && hostMatches(each.host, address),
  );
  const [best] = matching.sort(compareAccounts);
  return matching.filter((each) => compareAccounts(each, best!) === 0);
}

/** Says whether the host part of an account admits a TCP connection from `address`. A host name never does. */
export function hostMatches(host: string, address: string): boolean {
  return cachedMatcher(host)(address, parseIpv4(address));
}

/** False for `localhost` and other names, which no address matches. */
export const isAddressPattern = (host: string): boolean => /^[\d.%_/]*$|^[\da-f.%_]*:[\da-f.:%_]*$/i.test(host);

/** Returns the hosts that match only one of two addresses. Without any, both get the same account for every name. */
export function separatingHosts(hosts: readonly string[], a: string, b: string): string[] {
  const [ipv4A, ipv4B] = [parseIpv4(a), parseIpv4(b)];
  return hosts.filter((host) => {
    const matches = cachedMatcher(host);
    return matches(a, ipv4A) !== matches(b, ipv4B);
  });
}

/** Says whether `user` gets the same account from both addresses, or none from either. */
export function getsSameAccount(accounts: readonly AccountName[], user: string, a: string, b: string): boolean {
  const [fromA, fromB] = [matchAccounts(accounts, user, a), matchAccounts(accounts, user, b)];
  return fromA.length === fromB.length && fromA.every((account) => fromB.includes(account));
}

function cachedMatcher(host: string): (address: string, ipv4: number | null) => boolean {
  let matcher = matchers.get(host);
  if (matcher === undefined) {
    matcher = matcherOf(host);
    setBounded(matchers, host, matcher, MATCHERS_MAX);
  }
  return matcher;
}

function matcherOf(host: string): (address: string, ipv4: number | null) => boolean {
  if (host === '') return () => true;
  const subnet = parseSubnet(host);
  if (subnet !== null) return (_, ipv4) => ipv4 !== null && (ipv4 & subnet.mask) >>> 0 === subnet.address;
  const pattern = host.replace(/%+|\\?./gs, (part) => {
    if (part.startsWith('%')) return '.*';
    return part === '_' ? '.' : part.slice(-1).replace(/\W/, '\\$&');
  });
  const expression = new RegExp(`^${pattern}$`, 'i');
  return (address) => expression.test(address);
}

function compareAccounts(a: AccountName, b: AccountName): number {
  const form = ({ host }: AccountName): number => parseSubnet(host)?.form ?? FORM.OTHER;
  return form(a) - form(b) || specificity(b.host) - specificity(a.host) || specificity(b.user) - specificity(a.user);
}

/** A name without wildcards ranks highest. Then a later wildcard beats an earlier one, and '%' beats only ''. */
function specificity(name: string): number {
  if (name === '') return 0;
  if (name === '%') return 1;
  const wildcardAt = name.search(/(?<!\\)[%_]/);
  return wildcardAt < 0 ? Number.MAX_SAFE_INTEGER : wildcardAt + 2;
}

function parseSubnet(host: string): Subnet | null {
  const [text = '', suffix, ...rest] = host.split('/');
  const address = parseIpv4(text);
  if (address === null || rest.length > 0) return null;
  if (suffix === undefined) return { form: FORM.ADDRESS, address, mask: FULL_MASK };
  if (/^([1-9]|[12]\d|3[0-2])$/.test(suffix)) {
    return { form: FORM.CIDR, address, mask: (FULL_MASK << (32 - Number(suffix))) >>> 0 };
  }
  const mask = parseIpv4(suffix);
  return mask === null || mask === 0 ? null : { form: FORM.NETMASK, address, mask };
}

function parseIpv4(text: string): number | null {
  if (!/^\d{1,3}(\.\d{1,3}){3}$/.test(text)) return null;
  const bytes = text.split('.').map(Number);
  return bytes.some((byte) => byte > 255) ? null : bytes.reduce((value, byte) => value * 256 + byte, 0);
}
