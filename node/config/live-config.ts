import type { NodeConfig } from './config.ts';

/**
 * Supervisor -> each component, before anything else: what it runs with. Again when the file says something else (SIGHUP). So only the
 * supervisor loads what reading a configuration takes, which was a third of what a component cost to start.
 */
export type ConfigMessage = Readonly<{ kind: 'config'; config: NodeConfig }>;
export const isConfigMessage = (message: unknown): message is ConfigMessage =>
  typeof message === 'object' && message !== null && (message as { kind?: unknown }).kind === 'config';

const first = Promise.withResolvers<NodeConfig>();
const listeners = new Set<(config: NodeConfig) => void>();

/** Heard from the supervisor (component.ts). */
export function heedConfig(config: NodeConfig): void {
  first.resolve(config);
  for (const each of listeners) each(config);
}

/** What this component was started with. */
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

  /** An object that has, whenever it is looked at, the values of the newest configuration. `pick` is pure. */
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
