// Runs the statements and injects the faults of a ProofPlan.

import type { Prng } from '../../../base/prng.ts';
import { SimProcess } from '../machine/process.ts';
import type { Writes } from '../mysqld/storage/binlog-bytes.ts';
import { COMPUTED, cellKey, DEFINITION, PLAIN, SCHEMA, STATEMENT_KEY } from '../mysqld/storage/tables.ts';
import type { SimNode } from '../node.ts';
import type { Faults } from '../plans/faults.ts';
import {
  type Moment,
  PROOF_FAULTS,
  type ProofFault,
  type ProofPlan,
  RISKY_TABLE,
  TABLES,
} from '../plans/proof-plan.ts';
import type { Stage } from './stage.ts';

const ORDINARY_TABLES = Object.keys(TABLES).filter((table) => table !== RISKY_TABLE);

export class Disturbances {
  readonly #stage: Stage;
  readonly #faults: Faults;
  readonly #plan: ProofPlan;
  readonly #random: Prng;
  #cells = 0;
  #wrongStatements = 0;

  constructor(stage: Stage, faults: Faults, plan: ProofPlan) {
    this.#stage = stage;
    this.#faults = faults;
    this.#plan = plan;
    this.#random = stage.kernel.fork();
    for (const fault of PROOF_FAULTS) faults.define(fault, () => this.#inject(fault));
  }

  /** Half of the time, one of the plan's sequels follows soon. */
  passes(moment: Moment): void {
    const { sequels, soonMs } = this.#plan;
    const random = this.#random;
    if (sequels[moment].length > 0 && random.chance(1, 2))
      this.#faults.injectAfter(random.below(soonMs), random.pick(sequels[moment]));
  }

  /** Resolves to true if the client has heard that its statement has committed. */
  define(master: SimNode, value: typeof PLAIN | typeof COMPUTED): Promise<boolean> {
    const table = this.#random.pick(ORDINARY_TABLES);
    const rewrites = this.#random.chance(2, 3);
    const sql = `ALTER TABLE ${SCHEMA}.${table} ${rewrites ? 'MODIFY id BIGINT' : 'ADD COLUMN note TEXT'}`;
    return this.#run(master, { [STATEMENT_KEY]: sql, [this.#newCell(table, rewrites)]: value });
  }

  #inject(fault: ProofFault): boolean {
    const { master: masterNow, members } = this.#stage;
    const random = this.#random;
    if (fault === 'data directory wiped') return members().length > 0 && this.#wipe(random.pick(members()));
    const master = masterNow();
    if (master === undefined) return false;
    switch (fault) {
      case 'DDL':
        void this.define(master, PLAIN);
        return true;
      case 'DDL that replicates wrongly':
        if (this.#wrongStatements >= this.#plan.wrongMax) return false;
        this.#wrongStatements += 1;
        void this.define(master, COMPUTED).then((hasCommitted) => {
          if (hasCommitted) this.passes('wrong DDL');
          else this.#wrongStatements -= 1;
        });
        return true;
      case 'write to a table':
        void this.#run(master, { [this.#newCell(random.pick(ORDINARY_TABLES), true)]: PLAIN });
        return true;
      case 'write that replicates wrongly':
        void this.#run(master, { [this.#newCell(RISKY_TABLE, true)]: COMPUTED });
        return true;
      case 'plain switchover':
        return this.#switchOver(master, 0, false);
      case 'named switchover':
        return this.#switchOver(master, random.pick(members()).id, false);
      case 'forced switchover':
        return this.#switchOver(master, random.chance(1, 2) ? 0 : random.pick(members()).id, true);
      case "master's crash":
        return this.#crash(master);
      case "monitor's crash":
        master.processes.get('monitor')?.kill();
        return true;
    }
  }

  #newCell(table: string, isOfRows: boolean): string {
    this.#cells += 1;
    return cellKey({ table, part: isOfRows ? this.#random.below(TABLES[table] ?? 1) : DEFINITION }, this.#cells);
  }

  async #run({ id, machine }: SimNode, writes: Writes): Promise<boolean> {
    const { kernel, mysqldOf } = this.#stage;
    const user = new SimProcess(kernel, `user ${id}`, machine);
    try {
      await (await mysqldOf(id).connect(user)).write(writes);
      kernel.trace(user.name, () => `ran ${JSON.stringify(writes)}`);
      return true;
    } catch {
      return false; // The log decides which statements count.
    } finally {
      user.kill('it is done');
    }
  }

  #switchOver({ server }: SimNode, to: number, force: boolean): boolean {
    const timeoutMs = 2_000 + this.#random.below(8_000);
    server?.process.deliver(() => void server.services.switchover(to, timeoutMs, { force }).catch(() => {}));
    this.passes('switchover');
    return true;
  }

  #crash(master: SimNode): boolean {
    const victim = this.#random.pick(['host', 'mysqld', 'binlogsvr'] as const);
    if (victim === 'host') this.#whileOff(master, () => {});
    else if (victim === 'mysqld') this.#stage.mysqldOf(master.id).kill();
    else master.processes.get(victim)?.kill();
    return true;
  }

  /** The log may have been purged, so two other nodes must have the data. */
  #wipe(node: SimNode): boolean {
    const { members, mysqldOf, kernel } = this.#stage;
    const others = members().filter(({ id }) => id !== node.id && mysqldOf(id).listening?.offlineMode === false);
    if (!node.powered || others.length < 2) return false;
    kernel.trace('world', () => `wipes the data directory of node ${node.id}`);
    this.#whileOff(node, () => mysqldOf(node.id).disk.wipe());
    this.passes('wipe');
    return true;
  }

  #whileOff(node: SimNode, work: () => void): void {
    node.cutPower(true);
    work();
    this.#stage.kernel.post(50 + this.#faults.long(), () => node.power());
  }
}
