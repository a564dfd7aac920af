import { describe, expect, it } from 'vitest';
import { cpuTimes, Pacer } from '../../../proxy/pacer.ts';
import { HandClock } from '../../support/hand-clock.ts';

type Load = Readonly<{ sessions: number; perMs: number; idleShare: number }>;
const BUSY: Load = { sessions: 16, perMs: 10, idleShare: 0 };

/** A worker whose event loop, clock and machine the test drives. */
class World extends HandClock {
  readonly limits = { pauseMicrosMax: 500 };
  #immediates: (() => void)[] = [];
  #pauses: number[] = [];
  #idleShare = 0;
  #idle = 0;
  readonly #pacer = new Pacer({
    clock: this,
    limits: this.limits,
    cpuTimes: () => ({ idle: this.#idle, total: this.mono }),
    sleep: (ms) => {
      this.#pauses.push(ms);
      this.#advance(ms);
    },
  });

  override soon(fire: () => void): void {
    this.#immediates.push(fire);
  }

  get spinning(): boolean {
    return this.#immediates.length > 0;
  }

  #advance(ms: number): void {
    this.mono += ms;
    this.#idle += ms * this.#idleShare;
  }

  /** Runs the load for a second, and returns the pauses of its last quarter. */
  run({ sessions, perMs, idleShare }: Load): readonly number[] {
    this.#idleShare = idleShare;
    const clients = Array.from({ length: sessions }, () => ({ pacedIn: 0 }));
    const began = this.mono;
    let sent = 0;
    while (this.mono < began + 1000) {
      if (this.mono < began + 750) this.#pauses = [];
      this.#advance(0.02);
      for (; sent < Math.floor((this.mono - began) * perMs); sent += 1) {
        this.#pacer.noteRequest(clients[sent % sessions]!);
      }
      for (const fire of this.#immediates.splice(0)) fire();
    }
    return this.#pauses;
  }
}

describe('Pacer', () => {
  it('pauses for an eighth of the time between two requests of a session, less what the turn took', () => {
    const pauses = new World().run(BUSY);
    expect(pauses.length).toBeGreaterThan(1000);
    // A session asks every 1.6 ms. Of 0.2 ms the turn takes 0.02, and the wake-up is expected 0.05 late.
    for (const ms of [Math.min(...pauses), Math.max(...pauses)]) expect(ms).toBeCloseTo(0.13, 2);
  });

  it('never pauses for longer than its limit', () => {
    const pauses = new World().run({ ...BUSY, sessions: 1000 });
    expect(Math.max(...pauses)).toBeCloseTo(0.43, 2);
  });

  it.each<[string, Load]>([
    ['a processor is idle', { ...BUSY, idleShare: 0.1 }],
    ['one client is alone', { ...BUSY, sessions: 1 }],
    ['requests are rare', { ...BUSY, sessions: 100, perMs: 2 }],
    ['the clients have stopped', { ...BUSY, perMs: 0 }],
  ])('does not pause when %s, and stops when that happens', (_, load) => {
    expect(new World().run(load)).toEqual([]);
    const world = new World();
    expect(world.run(BUSY)).not.toEqual([]);
    expect(world.run(load)).toEqual([]);
    expect(world.spinning).toBe(false);
  });

  it('is switched off by a limit of 0 while it runs', () => {
    const world = new World();
    expect(world.run(BUSY)).not.toEqual([]);
    world.limits.pauseMicrosMax = 0;
    expect(world.run(BUSY)).toEqual([]);
  });

  it("reads this machine's processor times", () => {
    const { idle, total } = cpuTimes()!;
    expect(idle).toBeGreaterThan(0);
    expect(total).toBeGreaterThan(idle);
  });
});
