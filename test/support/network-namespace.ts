// Gives a test a second network address by means of a network namespace.

import { execFileSync, spawnSync } from 'node:child_process';

/** Returns why no namespace can be created here, or null if one can. */
export function namespaceObstacle(): string | null {
  if (process.getuid?.() !== 0) return 'root is needed to make a network namespace';
  const tried = spawnSync('ip', ['netns', 'list'], { encoding: 'utf8' });
  return tried.status === 0 ? null : `ip netns: ${tried.error?.message ?? tried.stderr.trim()}`;
}

/**
 * A network namespace that a veth pair connects to this machine. Programs in it have a real address, not a loopback
 * one. `here` lists the addresses on our side.
 */
export class NetworkNamespace implements Disposable {
  readonly name: string;
  readonly address: string;
  readonly here: readonly string[];

  constructor() {
    const id = process.pid % 60_000;
    this.name = `phx-test-${id}`;
    const subnet = `10.${100 + (Math.floor(id / 250) % 100)}.${id % 250}`;
    this.address = `${subnet}.2`;
    this.here = [`${subnet}.1`, `${subnet}.3`];
    const [outer, inner] = [`phx${id}o`, `phx${id}i`];
    ip('netns', 'add', this.name);
    try {
      ip('link', 'add', outer, 'type', 'veth', 'peer', 'name', inner);
      ip('link', 'set', inner, 'netns', this.name);
      for (const address of this.here) ip('addr', 'add', `${address}/24`, 'dev', outer);
      ip('link', 'set', outer, 'up');
      this.#inside('addr', 'add', `${this.address}/24`, 'dev', inner);
      this.#inside('link', 'set', inner, 'up');
      this.#inside('link', 'set', 'lo', 'up');
    } catch (error) {
      this[Symbol.dispose]();
      throw error;
    }
  }

  /** Returns the command line that runs a program in the namespace. */
  running(...argv: readonly string[]): readonly [string, ...string[]] {
    return ['ip', 'netns', 'exec', this.name, ...argv];
  }

  /** Deleting the namespace also deletes the veth pair. */
  [Symbol.dispose](): void {
    spawnSync('ip', ['netns', 'del', this.name]);
  }

  #inside(...args: readonly string[]): void {
    ip('-n', this.name, ...args);
  }
}

function ip(...args: readonly string[]): void {
  execFileSync('ip', args, { stdio: ['ignore', 'ignore', 'pipe'] });
}
