// Connects pairs of hosts, with or without a delay.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Host, linesOf } from './host.ts';

const DELAY_LINE = fileURLToPath(new URL('delay-line.c', import.meta.url));
/** Jumbo frames keep the work of the delay line small. */
const MTU = '9000';
/** netem drops packets once this many are in flight on a link. */
const PACKETS_MAX = '100000';

type Pair = readonly [Host, Host];
/** Sets the time that a packet takes in each direction. */
export type Delay = (oneWayMs: number) => Promise<void>;

/** Each end of a link is named after the host to which it leads. */
const deviceTo = ({ address }: Host): string => `phx${process.pid}-${address.split('.').at(-1)}`;
const bothWays = ([a, b]: Pair): readonly Pair[] => [[a, b] as const, [b, a] as const];

/** The second host must be a namespace. Returns a function that removes the link. */
export function linkDirectly([a, b]: Pair): () => void {
  a.run('ip', 'link', 'add', deviceTo(b), 'type', 'veth', 'peer', 'name', deviceTo(a), 'netns', b.namespace!);
  for (const end of bothWays([a, b])) bringUp(end);
  return () => a.run('ip', 'link', 'delete', deviceTo(b));
}

export function linkWithNetem(pairs: readonly Pair[]): Delay {
  for (const pair of pairs) linkDirectly(pair);
  return async (oneWayMs) => {
    const netem = ['netem', 'delay', `${Math.round(oneWayMs * 1000)}us`, 'limit', PACKETS_MAX];
    for (const [from, to] of pairs.flatMap(bothWays)) {
      from.run('tc', 'qdisc', 'replace', 'dev', deviceTo(to), 'root', ...netem);
    }
  };
}

/** For a kernel without netem. It compiles delay-line.c, which needs `cc`, and runs it on `here`. */
export async function linkWithDelayLine(pairs: readonly Pair[], here: Host): Promise<Delay> {
  const program = join(here.dir, 'delay-line');
  here.run('cc', '-O2', `-DMTU=${MTU}`, DELAY_LINE, '-o', program);
  const ends = pairs.flatMap(bothWays);
  const args = ends.flatMap(([from, to]) => [from.namespace!, deviceTo(to)]);
  const child = here.spawn([program, ...args], { stdio: ['pipe', 'pipe', 'inherit'] });
  const answer = linesOf(child, 'The delay line');
  // If it has ended, the missing answer says so.
  child.stdin!.on('error', () => {});
  const delay: Delay = async (oneWayMs) => {
    child.stdin!.write(`${Math.round(oneWayMs * 1000)}\n`);
    await answer();
  };
  await delay(0);
  for (const end of ends) bringUp(end);
  return delay;
}

/**
 * The route names its congestion control, because some machines default to BBR. BBR remembers the shortest round trip
 * for ten seconds, so one run would depend on the round trip of the run before.
 */
function bringUp([from, to]: Pair): void {
  const known = readFileSync('/proc/sys/net/ipv4/tcp_available_congestion_control', 'utf8');
  const control = known.includes('cubic') ? 'cubic' : 'reno';
  const device = deviceTo(to);
  from.run('ip', 'address', 'add', `${from.address}/32`, 'dev', device);
  from.run('ip', 'link', 'set', device, 'mtu', MTU, 'up');
  from.run('ip', 'route', 'add', `${to.address}/32`, 'dev', device, 'src', from.address, 'congctl', control);
}
