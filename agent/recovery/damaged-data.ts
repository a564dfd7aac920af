// Begins the re-clone of a replica whose data is damaged, when binlogsvr says that it is time (damage-keeper.ts).

import type { AgentContext } from '../shared/context.ts';
import type { Recloner } from './reclone.ts';

const AGAIN_MS = 5_000;
const CAME_BACK = 'a fresh copy is damaged in the same table, so the fault may be in this disk or in the donor';

/** Until a re-clone can begin, the replica goes on applying the log, because its other tables may yet be needed. */
export class DamagedData {
  readonly #context: AgentContext;
  readonly #recloner: Pick<Recloner, 'replaceCrashing'> | null;
  /** The reasons for which this agent has replaced the data. Doing that again and again would fill the disk. */
  readonly #replacedFor = new Set<string>();
  #due = Number.NEGATIVE_INFINITY;
  #refusal = '';

  constructor(context: AgentContext, recloner: Pick<Recloner, 'replaceCrashing'> | null) {
    this.#context = context;
    this.#recloner = recloner;
  }

  get isDue(): boolean {
    return this.#reason !== '' && this.#context.clock.now() >= this.#due;
  }

  /** Why the data was kept at the last attempt, or ''. */
  get refusal(): string {
    return this.#reason === '' ? '' : this.#refusal;
  }

  async replace(): Promise<void> {
    const reason = this.#reason;
    if (this.#replacedFor.has(reason)) this.#refusal = CAME_BACK;
    else if (this.#recloner === null) this.#refusal = 'this node does not clone';
    else {
      const setback = await this.#recloner.replaceCrashing(this.#context, { cause: { kind: 'damaged' }, reason }, '');
      if (setback === null) this.#replacedFor.add(reason);
      this.#refusal = setback?.text ?? '';
    }
    this.#due = this.#context.clock.now() + AGAIN_MS;
  }

  get #reason(): string {
    return this.#context.views.view?.replaceDamaged ?? '';
  }
}
