/** Reads host names and addresses as people type them. */
import { isIPv4, isIPv6 } from 'node:net';

/** Removes the spaces around a host and the brackets around an IPv6 address, which gets its shortest form. */
export function cleanHost(text: string): string {
  const host = text.trim();
  const address = host.replace(/^\[(.*)\]$/, '$1');
  return isIPv6(address) && !address.includes('%') ? new URL(`http://[${address}]`).hostname.slice(1, -1) : host;
}

/** Splits at commas, semicolons and white space. */
export function parseHostList(text: string): readonly string[] {
  return text
    .split(/[\s,;]+/)
    .filter((host) => host !== '')
    .map(cleanHost);
}

/** Why `host` is neither a host name nor an address, with its correct form. Null if it is one. */
export function hostFault(host: string): string | null {
  const shown = JSON.stringify(host);
  if (isIPv6(host)) {
    return host.includes('%')
      ? `${shown} has a zone, which means nothing on other hosts. Use a routable address`
      : null;
  }
  if (isIPv4(host)) return null;
  const bare = /^(?:\w+:\/\/)?(?:[^@]*@)?(\[.*\]|[^:/]+)(?::\d+)?\/?$/.exec(host)?.[1];
  if (bare !== undefined && bare !== host) {
    return `${shown} is more than a host. Write "${cleanHost(bare)}"; ports are set in [[nodes]] of node.toml`;
  }
  if (/^[\d.]+$/.test(host)) return `${shown} is not a valid IPv4 address`;
  if (host.length <= 253 && /^\w[\w-]*(\.\w[\w-]*)*\.?$/.test(host)) return null;
  return `${shown} is not a host name, an IPv4 address or an IPv6 address`;
}
