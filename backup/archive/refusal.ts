// Remembers that a target holds another history, because the log will purge the transaction that shows it.

import { PhxError } from '../../base/errors.ts';
import { ruleHolds } from '../../base/rules.ts';
import { readIfThere, removeDurably, writeDurably } from '../../base/system/durable-file.ts';
import { anotherHistory } from './history.ts';

export class RememberedRefusal {
  readonly #file: string;
  readonly #url: string;

  /** `file` names the target that was last refused. */
  constructor(file: string, url: string) {
    this.#file = file;
    this.#url = url;
  }

  /**
   * `compare` throws DIR_FOREIGN for another history, and returns false if it has found nothing to compare. Only its
   * answer true ends a refusal.
   */
  async follow(compare: () => Promise<boolean>): Promise<void> {
    const wasRefused = await this.#isRefused();
    const isOurs = await compare().catch(async (error: unknown) => {
      if (error instanceof PhxError && error.code === 'DIR_FOREIGN' && !wasRefused)
        await writeDurably(this.#file, `${this.#url}\n`);
      throw error;
    });
    if (isOurs && wasRefused) await removeDurably(this.#file);
    await this.requireNone();
  }

  /** @throws PhxError DIR_FOREIGN */
  async requireNone(): Promise<void> {
    if (ruleHolds('a-refused-target-stays-refused') && (await this.#isRefused()))
      throw anotherHistory(this.#url, 'this node has found that earlier');
  }

  async #isRefused(): Promise<boolean> {
    return (await readIfThere(this.#file)) === `${this.#url}\n`;
  }
}
