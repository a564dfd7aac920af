import { monoMs } from '../../../base/brands.ts';
import type { Clock } from '../../../base/ports.ts';

/** Time passes as fast as it is waited for. */
export class FastClock implements Clock {
  #now = 0;
  now = () => monoMs(this.#now);
  wall = () => this.#now;
  soon = (work: () => void) => queueMicrotask(work);
  after = (ms: number, work: () => void) => {
    const at = this.#now + ms;
    const timer = setImmediate(() => {
      this.#now = Math.max(this.#now, at);
      work();
    });
    return () => clearImmediate(timer);
  };
}
