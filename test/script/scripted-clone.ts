// A scripted host for tests of re-cloning.

import { delay } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { PolledNode } from '../../mysqld/clone/clone-donor.ts';
import type { CloneHost, CloneSource } from '../../mysqld/clone/clone-host.ts';
import type { CloneProgress, DataFacts, RecloneJournal } from '../../mysqld/clone/reclone-plan.ts';
import { parseJournal } from '../../mysqld/host/files/reclone-journal.ts';
import type { AgentReport } from '../../proto/binlogsvr-types.ts';
import type { ScriptedMysqld, Transaction } from './scripted-mysqld.ts';

const MiB = 1024 ** 2;
export const VERSION = '9.7.4';

/** Thrown to simulate the agent's death. No later step runs. */
class AgentDied extends Error {}

/** Implements CloneHost on a scripted mysqld, whose data can be set aside, erased or replaced by a copy. */
export class ScriptedCloneHost implements CloneHost {
  readonly mysqlVersion = VERSION;
  /** The journal file's contents. */
  journal: string | null = null;
  /** The GTIDs of the data that was set aside, by folder. */
  readonly aside = new Map<string, readonly string[]>();
  polled: PolledNode[] = [];
  facts: DataFacts = { bytes: 100 * MiB, freeBytes: 10_000 * MiB, asides: [] };
  /** The function that performs a clone from each donor, by the donor's port. */
  readonly copies = new Map<number, () => Promise<readonly Transaction[]>>();
  /** The agent dies after this step, counting from 1. With 0 it does not die. */
  dieBehind = 0;
  readonly done: string[] = [];
  /** Somebody has moved other data into the data directory. */
  hasReturnedData = false;
  shown: CloneProgress | null = null;
  readonly #mysqld: ScriptedMysqld;
  readonly #clock: Clock;

  constructor(mysqld: ScriptedMysqld, clock: Clock) {
    this.#mysqld = mysqld;
    this.#clock = clock;
  }

  async readJournal(): Promise<RecloneJournal | null> {
    return this.journal === null ? null : parseJournal(this.journal, '/script/reprovision.json');
  }

  async writeJournal(journal: RecloneJournal): Promise<void> {
    this.journal = JSON.stringify(journal);
    this.#did(`journal ${journal.step}`);
  }

  async removeJournal(): Promise<void> {
    this.journal = null;
    this.#did('journal gone');
  }

  async holdsReturnedData(): Promise<boolean> {
    return this.hasReturnedData;
  }

  async measure(): Promise<DataFacts> {
    return this.facts;
  }

  async setAside(folder: string): Promise<void> {
    this.#unused();
    if (!this.aside.has(folder)) {
      this.aside.set(folder, [...this.#mysqld.committed]);
      this.#empty();
    }
    this.#did('set aside');
  }

  async erase(): Promise<void> {
    this.#unused();
    this.#empty();
    this.#did('erased');
  }

  async poll(): Promise<readonly PolledNode[]> {
    return this.polled;
  }

  async clone({ port }: CloneSource): Promise<void> {
    if (this.#mysqld.child === null) throw new PhxError('MYSQL_DOWN', 'no mysqld runs');
    this.#did('clone');
    const copied = await (this.copies.get(port)?.() ?? Promise.reject(new Error('nobody listens there')));
    this.#mysqld.commit(...copied);
    this.#mysqld.child = null;
    this.#did('cloned');
  }

  async progress(): Promise<CloneProgress | null> {
    return this.shown;
  }

  hangUp(): void {}

  get dead(): boolean {
    return this.dieBehind > 0 && this.done.length >= this.dieBehind;
  }

  /** Adds a healthy donor that holds `transactions` and takes one second to clone. */
  offer(node: number, transactions: readonly Transaction[], more: Partial<AgentReport> = {}): void {
    const port = 100 + node;
    const gtidExecuted = transactions.reduce((set, { gtid }) => set.add(gtid), GtidSet.EMPTY).toString();
    const agent = {
      role: 'replica',
      servingReads: true,
      mysqldPid: node,
      mysqlVersion: VERSION,
      gtidExecuted,
      ...more,
    };
    const answer = { agent: agent as AgentReport, logSet: gtidExecuted, executedIndex: transactions.length };
    this.polled = [
      ...this.polled.filter((polledNode) => polledNode.node !== node),
      { node, host: 'h', port, answer, error: '' },
    ];
    this.copies.set(port, async () => {
      await delay(this.#clock, 1000);
      return transactions;
    });
  }

  /** Makes a donor unreachable, as if its machine were gone. */
  lose(node: number): void {
    const lost = { node, host: 'h', port: 0, answer: null, error: 'connection refused' };
    this.polled = [...this.polled.filter((polledNode) => polledNode.node !== node), lost];
  }

  #empty(): void {
    this.#mysqld.written = [];
    this.#mysqld.committed = new Set();
  }

  #unused(): void {
    if (this.#mysqld.child !== null) throw new Error('the data directory is in use');
  }

  #did(what: string): void {
    this.done.push(what);
    if (this.dead) throw new AgentDied(what);
  }
}
