// Resolves the host names of servers, and remembers their addresses.

import { type LookupAddress, lookup as resolve } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';

type Ask = (host: string, done: (error: Error | null, found: readonly LookupAddress[]) => void) => void;

/**
 * Caches the addresses of host names. A known name never waits for the resolver, which may have failed together with a
 * host. Each use refreshes the entry in the background, so a host that has moved is missed at most once.
 */
export function remembering(ask: Ask): LookupFunction {
  const known = new Map<string, readonly LookupAddress[]>();
  const asking = new Map<string, Promise<Error | null>>();
  const refresh = (host: string): Promise<Error | null> => {
    const under = asking.get(host);
    if (under !== undefined) return under;
    const answer = new Promise<Error | null>((told) =>
      ask(host, (error, found) => {
        asking.delete(host);
        if (error === null && found.length > 0) known.set(host, found);
        told(error);
      }),
    );
    asking.set(host, answer);
    return answer;
  };
  return (host, options, callback) => {
    const tell = (error: Error | null): void => {
      const [first, ...others] = known.get(host) ?? [];
      if (first === undefined) callback(error ?? new Error(`no address of ${host}`), '', 0);
      else if (options.all === true) callback(null, [first, ...others]);
      else callback(null, first.address, first.family);
    };
    const answer = refresh(host);
    if (known.has(host)) setImmediate(tell, null);
    else void answer.then(tell);
  };
}

/** All connections of a process share this cache. */
export const lookup = remembering((host, done) => resolve(host, { all: true }, done));

const AHEAD_EVERY_MS = 10_000;
const askedAheadAt = new Map<string, number>();

/** Learns the address of a server that no client has needed yet, so that a failover to it needs no name server. */
export function lookUpAhead(host: string, now: number): void {
  if (now - (askedAheadAt.get(host) ?? Number.NEGATIVE_INFINITY) < AHEAD_EVERY_MS) return;
  askedAheadAt.set(host, now);
  if (isIP(host) === 0) lookup(host, {}, () => {});
}
