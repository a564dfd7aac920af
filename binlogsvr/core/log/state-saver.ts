// Saves the applied state now and then, so that a restart need not apply the whole log.

import { runTask } from '../../../base/background.ts';
import { type InstanceId, instanceId, type MonoMs } from '../../../base/brands.ts';
import type { Clock, Logger } from '../../../base/ports.ts';
import { stateToJson } from '../state/state-machine.ts';
import type { ReplicatedState } from '../state/state-types.ts';
import type { LogStore, Sample } from '../store/store-port.ts';
import { DEFAULT_PACE, type UpkeepPace } from '../upkeep-pace.ts';

/**
 * Whatever was applied since the last save is applied again after a crash. A node that restarts without a majority
 * knows only the saved part to be chosen.
 */
const SAVE_EVERY_MS = 500;
/** The interval while the log receives nothing but lease renewals. */
const SAVE_SELDOM_MS = 1_000;
const SAVE_EVERY_APPLIES = 256;
/** This bounds the tail, which a restart loads into memory and the next leader has to decide again. */
export const UNSAVED_BYTES_MAX = 8 * 1024 * 1024;
const SAMPLE_EVERY_BYTES = 1024 * 1024;

/**
 * Saves the applied state periodically. It does not fsync and nothing waits for it, because the state can be rebuilt
 * from the log. It takes samples only between transactions, so a reader that starts at a sample starts at the first
 * chunk of a transaction.
 */
export class StateSaver {
  readonly #store: LogStore;
  readonly #log: Logger;
  #state: ReplicatedState;
  #saved: ReplicatedState;
  #savedAt: MonoMs;
  #unsavedBytes = 0;
  #sampledIndex: InstanceId;
  #sampledBytes = 0;
  #samples: Sample[] = [];
  #saving: Promise<void> | null = null;

  readonly #clock: Clock;
  readonly #pace: UpkeepPace;

  constructor(store: LogStore, log: Logger, clock: Clock, state: ReplicatedState, pace: UpkeepPace = DEFAULT_PACE) {
    this.#store = store;
    this.#log = log;
    this.#state = state;
    this.#saved = state;
    this.#sampledIndex = state.appliedIndex;
    this.#clock = clock;
    this.#pace = pace;
    this.#savedAt = clock.now();
  }

  /** The applied index of the newest state that was handed to the store. */
  get savedIndex(): InstanceId {
    return this.#saved.appliedIndex;
  }

  /** A snapshot has replaced everything applied so far. The store already has its state. */
  installed(state: ReplicatedState): void {
    this.#state = state;
    this.#saved = state;
    this.#sampledIndex = state.appliedIndex;
    this.#sampledBytes = 0;
    this.#samples = [];
  }

  applied(state: ReplicatedState, bytes: number, now: MonoMs): void {
    this.#state = state;
    this.#unsavedBytes += bytes;
    this.#sampledBytes += bytes;
    const due =
      state.appliedIndex - this.#sampledIndex >= this.#pace.sampleInstances || this.#sampledBytes >= SAMPLE_EVERY_BYTES;
    if (due && state.chunk === null) {
      const instance = instanceId(state.appliedIndex + 1);
      this.#samples.push({ instance, json: stateToJson(state), wallMs: this.#clock.wall() });
      this.#sampledIndex = state.appliedIndex;
      this.#sampledBytes = 0;
    }
    const unsaved = state.appliedIndex - this.savedIndex;
    if (unsaved >= SAVE_EVERY_APPLIES || this.#unsavedBytes >= UNSAVED_BYTES_MAX) this.#save(now);
    else this.tick(now);
  }

  tick(now: MonoMs): void {
    if (this.#state.appliedIndex === this.savedIndex) return;
    const everyMs = onlyRenewed(this.#saved, this.#state) ? SAVE_SELDOM_MS : SAVE_EVERY_MS;
    if (now - this.#savedAt > everyMs) this.#save(now);
  }

  /** Saves the final state on a clean shutdown. */
  async close(now: MonoMs): Promise<void> {
    await this.#saving;
    if (this.#state.appliedIndex > this.savedIndex || this.#samples.length > 0) {
      this.#save(now);
      await this.#saving;
    }
  }

  #save(now: MonoMs): void {
    if (this.#saving !== null) return;
    const state = this.#state;
    const samples = this.#samples;
    this.#samples = [];
    this.#saved = state;
    this.#savedAt = now;
    this.#unsavedBytes = 0;
    const { appliedIndex } = state;
    const save = (): Promise<void> => this.#store.saveState({ appliedIndex, json: stateToJson(state) }, samples);
    this.#saving = runTask({ clock: this.#clock, log: this.#log }, 'state_save', save).then((reason) => {
      if (reason !== null) this.#log.error('save applied state failed', { reason, appliedIndex });
      this.#saving = null;
    });
  }
}

/** True if everything applied since `before` is a renewal of the same lease. */
function onlyRenewed(before: ReplicatedState, now: ReplicatedState): boolean {
  return before.epoch === now.epoch && now.renewal - before.renewal === now.appliedIndex - before.appliedIndex;
}
