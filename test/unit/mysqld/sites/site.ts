// One site of the seeded world: a cluster with the real apply rules, or a MySQL server without any.

import { epochOf, instanceId, nodeId } from '../../../../base/brands.ts';
import { LOG_VERSION } from '../../../../binlogsvr/core/state/log-version.ts';
import { apply, initialState } from '../../../../binlogsvr/core/state/state-machine.ts';
import type { ReplicatedState } from '../../../../binlogsvr/core/state/state-types.ts';
import type { LogValue } from '../../../../binlogsvr/core/state/values.ts';
import type { XaStep } from '../../../../mysql/binlog/xa.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { type SiteFacts, siteFactsOf } from '../../../../mysqld/site-facts.ts';
import { type Source, sourceIn } from '../../../../mysqld/standby-source.ts';
import type { View } from '../../../../proto/binlogsvr-types.ts';

export type Transaction = Readonly<{ gtid: string; xa?: XaStep; defines?: true }>;

export class Site {
  readonly index: number;
  state: ReplicatedState = initialState();
  /** What its nodes have said in the past. One that lags or is cut off may still say so. */
  readonly said: SiteFacts[] = [];
  /** The GTIDs that it has passed over as the upkeep of another site. */
  readonly passedOver = new Set<string>();
  /** The GTIDs that it has without their changes, because it or its source has skipped them. */
  readonly skipped = new Set<string>();
  /** Those that it had when it was last demoted. */
  skippedAsWriter = new Set<string>();
  transactions: Transaction[] = [];
  /** One node is cut off from the others, and has only so many transactions. */
  cutOffAt: number | null = null;
  #written = 0;

  constructor(index: number, source: string) {
    this.index = index;
    const members = [{ node: nodeId(1), storeId: `store ${index}` }];
    this.propose({ kind: 'baseline', node: nodeId(1), gtidSet: '', members, logVersion: LOG_VERSION, source });
    this.changeMaster();
  }

  get id(): string {
    return this.state.history.id;
  }

  get source(): Source | null {
    return sourceIn(this.state);
  }

  get takesWrites(): boolean {
    return this.state.source === '';
  }

  get view(): View {
    const { source, sites, gtidSet, skipped, logVersion, epoch, xa } = this.state;
    const rest = { source, skipped, logVersion, epoch, xa };
    return { ...rest, sites: { id: this.id, ...sites }, gtidSet: gtidSet.toString() } as unknown as View;
  }

  /** Returns what its master says. `follows` is the id of the site that it hears from. */
  facts(follows: string): SiteFacts {
    const history = { ...this.state.history, index: this.state.appliedIndex };
    const facts = siteFactsOf({ ...this.view, agent: null }, { history, lastTransaction: 0, isCurrent: true });
    return { ...facts, master: this.takesWrites ? null : { follows, fault: '', lagMs: 0 } };
  }

  propose(value: LogValue): boolean {
    const { state, applied } = apply(this.state, instanceId(this.state.appliedIndex + 1), value);
    this.state = state;
    return applied.accepted;
  }

  /** An operator can skip a transaction while there is no master. */
  changeMaster(skips?: string): void {
    const { epoch, appliedIndex: executedUpTo, sites } = this.state;
    this.propose({ kind: 'fence', epoch, basedOnRenewal: 0, by: nodeId(1), release: true });
    if (skips !== undefined && this.propose({ kind: 'skip', epoch, gtids: skips })) this.skipped.add(skips);
    this.propose({ kind: 'elect', node: nodeId(1), basedOnEpoch: epochOf(epoch), executedUpTo });
    if (this.state.sites.demotions > sites.demotions) this.skippedAsWriter = new Set(this.skipped);
  }

  setTurn(id: string, what: string): void {
    this.propose({ kind: 'setOperation', version: this.state.operation.version, id, what, by: '', since: 0 });
  }

  /** Returns the GTID of a transaction that its own mysqld has committed, or null if the log has refused it. */
  write(what: Omit<Transaction, 'gtid'> = {}, isUpkeep = false): string | null {
    const gtid = `${this.index}${String(this.state.epoch).padStart(7, '0')}-0000-0000-0000-000000000000`;
    const own = this.transactions.findLast((each) => each.gtid.startsWith(gtid));
    this.#written = own === undefined ? 1 : this.#written + 1;
    const transaction = { ...what, gtid: `${gtid}:${this.#written}` };
    if (this.commit(transaction, isUpkeep, what.xa !== undefined)) return transaction.gtid;
    this.changeMaster();
    return null;
  }

  commit(transaction: Transaction, isUpkeep = false, isOwnXa = false): boolean {
    const { epoch, appendSeq: follows } = this.state;
    const part = { kind: 'part', ...transaction, first: true, last: true, crc: 0, events: new Uint8Array() } as const;
    if (!this.propose({ kind: 'append', epoch, follows, items: [isOwnXa ? { ...part, isOwnXa } : part] })) return false;
    const { sites } = this.state;
    const upkeep = isUpkeep ? GtidSet.parse(sites.upkeep).add(transaction.gtid).toString() : sites.upkeep;
    this.state = { ...this.state, sites: { ...sites, upkeep } };
    this.transactions.push(transaction);
    return true;
  }

  /** Returns the transactions of `source` that it lacks, as far as the node that it reads from has them. */
  lacking(source: Site, readsCutOffNode: boolean): readonly Transaction[] {
    const served = source.transactions.slice(0, (readsCutOffNode ? source.cutOffAt : null) ?? undefined);
    return served.filter(({ gtid }) => !this.state.gtidSet.contains(gtid));
  }

  has(gtid: string): boolean {
    return this.state.gtidSet.contains(gtid) && !this.skipped.has(gtid);
  }

  forget(count: number): void {
    this.transactions = this.transactions.slice(0, -count);
    this.state = { ...this.state, gtidSet: GtidSet.of(...this.transactions.map(({ gtid }) => gtid)) };
    this.changeMaster();
  }
}

/** Its log only stores its transactions. super_read_only lets an XA transaction that has begun prepare and commit. */
export class Server extends Site {
  isReadOnly = false;
  follows: Site | null = null;
  /** The XA transactions that have written and are not prepared yet. */
  openXa = 0;

  constructor() {
    super(0, '');
  }

  override get takesWrites(): boolean {
    return !this.isReadOnly;
  }

  override facts(): SiteFacts {
    const fault = this.follows === null ? 'it is not set up as a replica' : '';
    return { ...super.facts(''), isStandby: this.isReadOnly, master: { follows: null, fault, lagMs: 0 } };
  }
}
