// The history of the cluster's voters.

import * as z from 'zod';
import { type InstanceId, instanceId, nodeId } from '../../../base/brands.ts';
import { sameStores, votersOf } from '../state/membership.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { Member } from '../state/values.ts';

export const VOTER_SETS_META = 'voter-sets';
/**
 * Older sets are forgotten. A value that they chose can then be confirmed only by a node that knows it to be chosen.
 */
export const VOTER_SETS_MAX = 8;

type VoterSet = Readonly<{ since: InstanceId; voters: readonly Member[] }>;

const SetsJson = z.array(
  z.object({
    since: z.number().int().nonnegative().transform(instanceId),
    voters: z.array(z.object({ node: z.number().int().transform(nodeId), storeId: z.string() })),
  }),
);

/**
 * Remembers which voters decided each instance, since the state holds only the current voters. A set that was created
 * by instance c decides the instances from c+1 up to and including the one that creates the next set. The founders' set
 * has c = 0.
 */
export class VoterSets {
  #sets: readonly VoterSet[] = [];

  /** Restores the sets from the output of json(). Only the part that leads up to `state` is used. */
  static from(json: string | null, state: ReplicatedState): VoterSets {
    const sets = new VoterSets();
    const known = json === null ? [] : SetsJson.parse(JSON.parse(json));
    const present = known.findIndex(({ since, voters }) => {
      return since === state.membersSince && sameStores(voters, votersOf(state.members));
    });
    if (present >= 0) sets.#sets = known.slice(0, present + 1);
    else sets.restart(state);
    return sets;
  }

  /** Must be called in log order after each value that may have changed the voters. Returns true if they changed. */
  note(state: ReplicatedState): boolean {
    if (state.baseline === null || this.#sets.at(-1)?.since === state.membersSince) return false;
    const voters = votersOf(state.members).map(({ node, storeId }) => ({ node, storeId }));
    this.#sets = [...this.#sets, { since: state.membersSince, voters }].slice(-VOTER_SETS_MAX);
    return true;
  }

  /** Forgets all sets before the current one. Called when a snapshot has been installed. */
  restart(state: ReplicatedState): void {
    this.#sets = [];
    this.note(state);
  }

  /** Returns the voters that decided the applied `instance`, or null if they are no longer known. */
  at(instance: InstanceId): readonly Member[] | null {
    return this.#sets.findLast(({ since }) => since < instance)?.voters ?? null;
  }

  json(): string {
    return JSON.stringify(this.#sets);
  }
}
