// Delays packets between containers with the kernel's netem.

import { spawnSync } from 'node:child_process';

/** netem drops packets once this many are in flight on a link. Its default is 1,000. */
const PACKETS_MAX = 100_000;
/** Maps all 16 kernel priorities to the first band, which has no delay. */
const PRIOMAP = Array(16).fill(0).join(' ');

/** Packets to `ip` are delayed by `ms`. */
export type Delay = Readonly<{ ip: string; ms: number }>;

/**
 * Returns a command that replaces the delays on `device` for packets from or to `port`. Each of at most 15 addresses
 * gets its own band (tc-prio(8), tc-netem(8), tc-u32(8)). Packets that are still being delayed are dropped, and TCP
 * resends them.
 */
export function netemCommand(device: string, port: number, delays: readonly Delay[]): readonly string[] {
  const bands = delays.flatMap(({ ip, ms }, i) => {
    const band = `1:${(i + 2).toString(16)}`;
    const filter = `tc filter add dev ${device} parent 1: protocol ip u32 match ip dst ${ip}/32`;
    return [
      `tc qdisc add dev ${device} parent ${band} netem delay ${ms}ms limit ${PACKETS_MAX}`,
      ...['dport', 'sport'].map((end) => `${filter} match ip ${end} ${port} 0xffff flowid ${band}`),
    ];
  });
  const clear = `if tc qdisc show dev ${device} root | grep -q prio; then tc qdisc del dev ${device} root; fi`;
  const root = `tc qdisc add dev ${device} root handle 1: prio bands ${delays.length + 1} priomap ${PRIOMAP}`;
  return ['sh', '-ec', [clear, ...(delays.length > 0 ? [root, ...bands] : [])].join('\n')];
}

/** Tells whether netem works on this kernel, by trying it in a temporary network namespace. */
export const hasNetem = (): boolean =>
  spawnSync('unshare', ['--net', ...netemCommand('lo', 1, [{ ip: '127.0.0.1', ms: 1 }])]).status === 0;
