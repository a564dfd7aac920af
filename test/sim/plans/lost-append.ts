// A fault that leaves a gap between the appends that a master has in flight (docs/SCHEDULES.md 34).

import { Prng } from '../../../base/prng.ts';
import type { Kernel } from '../machine/kernel.ts';
import type { SimNode } from '../node.ts';
import type { ExtraFault, Faults } from './faults.ts';

export const LOST_APPEND = 'accepts of one instance lost, master cut off';
/** The accepts that follow have this long to arrive. */
const CUT_OFF_AFTER_MS = 300;

/** Decides whether a seed has this fault. It uses its own random stream. */
export const losesAppends = (seed: number): boolean => new Prng(seed ^ 0x6c_6f_73_74).chance(1, 6);

/** No follower gets the master's next instance. The master is then cut off until another node has taken over. */
export function lostAppend(kernel: Kernel, faults: Faults, takeoverMs: number): ExtraFault {
  return (node: SimNode): boolean => {
    if (node.loses !== null || (node.server?.services.replicatedLog.leaseRemainingMs ?? 0) <= 0) return false;
    let lost: number | undefined;
    node.loses = (_, message) => {
      if (message.kind !== 'accept') return false;
      lost ??= message.entries.at(-1)?.instance;
      return message.entries.some(({ instance }) => instance === lost);
    };
    kernel.post(CUT_OFF_AFTER_MS, () => {
      node.loses = null;
      if (!faults.healed) faults.cutOff(node, 1.5 * takeoverMs);
    });
    return true;
  };
}
