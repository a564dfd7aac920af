import type { Kernel } from '../machine/kernel.ts';
import type { SimProcess } from '../machine/process.ts';

/** One direction of a socket. Data arrives in order after a delay, and nothing is sent or received after cut(). */
export class Wire {
  readonly #kernel: Kernel;
  readonly #to: SimProcess;
  readonly #delay: () => number;
  #last = 0;
  #cut = false;

  constructor(kernel: Kernel, to: SimProcess, delay: () => number) {
    this.#kernel = kernel;
    this.#to = to;
    this.#delay = delay;
  }

  send(fire: () => void): void {
    if (this.#cut) return;
    this.#last = Math.max(this.#last, this.#kernel.now + this.#delay());
    this.#kernel.post(this.#last - this.#kernel.now, () => {
      if (!this.#cut) this.#to.deliver(fire);
    });
  }

  cut(): void {
    this.#cut = true;
  }
}
