// Passes a reloaded configuration to a running component.

import type { NodeConfig } from './config.ts';

/**
 * The supervisor sends each component its configuration first of all, and again when it changes. So only the supervisor
 * loads the parser and the schema, which would add a third to a component's start time.
 */
export type ConfigMessage = Readonly<{ kind: 'config'; config: NodeConfig }>;
export const isConfigMessage = (message: unknown): message is ConfigMessage =>
  typeof message === 'object' && message !== null && (message as { kind?: unknown }).kind === 'config';

const first = Promise.withResolvers<NodeConfig>();
const listeners = new Set<(config: NodeConfig) => void>();

/** Called with each configuration that the supervisor sends (component.ts). */
export function applyConfig(config: NodeConfig): void {
  first.resolve(config);
  for (const each of listeners) each(config);
}

/** The configuration that this component was started with. */
export const givenConfig = (): Promise<NodeConfig> => first.promise;

/** The configuration of a component, of which some parts may change while it runs. */
export class LiveConfig {
  #now: NodeConfig;

  constructor(config: NodeConfig) {
    this.#now = config;
    listeners.add((newest) => {
      this.#now = newest;
    });
  }

  get now(): NodeConfig {
    return this.#now;
  }

  /** Returns an object whose properties always come from the newest configuration. `pick` must be pure. */
  part<T extends object>(pick: (config: NodeConfig) => T): T {
    let from: NodeConfig | null = null;
    let picked: T;
    const current = (): T => {
      if (from !== this.#now) picked = pick(this.#now);
      from = this.#now;
      return picked;
    };
    return new Proxy({} as T, {
      get: (_, name) => Reflect.get(current(), name),
      has: (_, name) => Reflect.has(current(), name),
      ownKeys: () => Reflect.ownKeys(current()),
      getOwnPropertyDescriptor: (_, name) => ({
        ...Reflect.getOwnPropertyDescriptor(current(), name),
        configurable: true,
      }),
      set: () => false,
    });
  }
}
