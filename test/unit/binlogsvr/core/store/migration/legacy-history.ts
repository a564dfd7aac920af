// Makes random stores of format 2 that have not lost a vote, and says what each of them holds.
import { type Ballot, instanceId } from '../../../../../../base/brands.ts';
import { Prng } from '../../../../../../base/prng.ts';
import { CHOSEN_BALLOT, type Entry } from '../../../../../../binlogsvr/core/paxos/types.ts';
import { encodeIdentity, IDENTITY_KEY } from '../../../../../../binlogsvr/core/store/identity.ts';
import {
  encodeLogKey,
  type JournalRecord,
  type LegacySlot,
  RECORD_CLASS,
} from '../../../../../../binlogsvr/core/store/migration/legacy-records.ts';
import type { DamagedValue } from '../../../../../../binlogsvr/core/store/migration/legacy-store.ts';
import type { Database } from '../../../../../../binlogsvr/core/store/store-database.ts';
import type { PurgePoint, SavedState } from '../../../../../../binlogsvr/core/store/store-port.ts';
import {
  encodeCheckpoint,
  encodeEntry,
  encodeJournal,
  encodeLegacyBlock,
  LEGACY_IDENTITY,
  slotOf,
} from '../../../../../support/fixtures/legacy-store.ts';
import { baseAt } from '../log-store-purge-contract.ts';

type Written = Readonly<{ key: Buffer; record: Buffer; slot: LegacySlot; entry: Entry }>;

export class LegacyHistory {
  readonly sealed: number;
  readonly base: PurgePoint | null;
  readonly applied: SavedState | null;
  readonly meta: Record<string, string> = { fact: 'old' };
  /** What each retained instance must yield, in instance order. */
  readonly values: readonly (Entry | DamagedValue)[];
  promised = 5 as Ballot;
  seq = 0;
  readonly #random: Prng;
  readonly #records = new Map<string, Buffer>();
  readonly #values = new Map<number, Entry | DamagedValue>();

  constructor(seed: number) {
    const random = new Prng(seed);
    this.#random = random;
    const sealed = 64 * (seed % 3);
    const purged = Math.max(0, [0, sealed - 70, sealed - 1, sealed, sealed + 2][seed % 5] as number);
    const appliedIndex = instanceId(Math.max(sealed, purged));
    this.sealed = sealed;
    this.base = purged === 0 ? null : baseAt(purged);
    this.applied = appliedIndex === 0 ? null : { appliedIndex, json: '{}' };
    this.#put(IDENTITY_KEY, encodeIdentity({ format: 2, ...LEGACY_IDENTITY }));
    for (let last = 64; last <= sealed; last += 64) this.#sealBlock(last);
    const open = Array.from({ length: 3 }, () => this.#accept(this.promised));
    this.#journal({ kind: 'meta', key: 'fact', value: 'older, and only its deletion was lost' });
    const key = encodeLogKey(sealed, RECORD_CLASS.checkpoint, this.seq);
    const { seq, promised, meta, applied, base } = this;
    this.#put(key, encodeCheckpoint(key, { sealed: instanceId(sealed), seq, promised, open, meta, applied, base }));
    for (let i = 0; i < 8; i += 1) this.#goOn();
    this.values = [...this.#values]
      .filter(([instance]) => instance > purged)
      .sort(([a], [b]) => a - b)
      .map(([, value]) => value);
  }

  async writeTo(db: Database): Promise<void> {
    await db.clear();
    await db.batch([...this.#records].map(([key, value]) => ({ type: 'put', key: Buffer.from(key, 'hex'), value })));
  }

  /** Writes a block of chosen values, of which a few are replaced, damaged, lost or fetched again. */
  #sealBlock(last: number): void {
    const random = this.#random;
    const isLost = random.chance(1, 5);
    const slots = Array.from({ length: 64 }, (_, i) => {
      const instance = instanceId(last - 63 + i);
      const ballot = (1 + random.below(5)) as Ballot;
      const fate = random.below(24);
      const { key, record, slot, entry } = this.#entry(instance, ballot, ++this.seq);
      if (fate === 0) this.#entry(instance, ballot, ++this.seq);
      if (fate === 1) this.#put(key, encodeEntry(key, ballot, Buffer.from('another value')));
      if (fate === 2 || fate === 3) this.#put(key, record.subarray(0, -1));
      if (fate === 4) this.#put(key, record.subarray(0, 6));
      if (fate === 5 || fate === 6) this.#records.delete(key.toString('hex'));
      const isReadable = !isLost && (fate === 0 || fate > 6);
      const remains = !isLost && fate <= 3 ? { ballot, slot } : null;
      this.#values.set(instance, isReadable ? entry : { instance, remains });
      if (!isReadable && random.chance(1, 2)) {
        const again = this.#entry(instance, CHOSEN_BALLOT, 0);
        if (random.chance(1, 3)) this.#put(again.key, again.record.subarray(0, -1));
        else this.#values.set(instance, again.entry);
      }
      return slot;
    });
    const key = encodeLogKey(last, RECORD_CLASS.block, 0);
    if (!isLost) this.#put(key, encodeLegacyBlock(key, slots));
  }

  /** Writes one record after the checkpoint. */
  #goOn(): void {
    const random = this.#random;
    const ballot = (1 + random.below(30)) as Ballot;
    const kind = random.below(8);
    if (kind === 0) this.#entry(this.sealed + 1 + random.below(8), CHOSEN_BALLOT, 0);
    else if (kind === 1) this.#accept(CHOSEN_BALLOT);
    else if (kind === 2) {
      this.meta['fact'] = `fact ${this.seq}`;
      this.#journal({ kind: 'meta', key: 'fact', value: this.meta['fact'] });
    } else {
      if (kind === 3) this.#journal({ kind: 'promised', ballot });
      else this.#accept(ballot);
      if (ballot > this.promised) this.promised = ballot;
    }
  }

  #accept(ballot: Ballot): number {
    const { entry } = this.#entry(this.sealed + 1 + this.#random.below(8), ballot, ++this.seq);
    this.#values.set(entry.instance, entry);
    return this.seq;
  }

  #entry(instance: number, ballot: Ballot, seq: number): Written {
    const key = encodeLogKey(instance, RECORD_CLASS.entry, seq);
    const value = Buffer.from(`value ${instance} of record ${seq}`);
    const record = encodeEntry(key, ballot, value);
    this.#put(key, record);
    return { key, record, slot: slotOf(seq, record), entry: { instance: instanceId(instance), ballot, value } };
  }

  #journal(record: JournalRecord): void {
    const key = encodeLogKey(this.sealed + 9 + this.#random.below(3), RECORD_CLASS.journal, ++this.seq);
    this.#put(key, encodeJournal(key, record));
  }

  #put(key: Buffer, record: Buffer): void {
    this.#records.set(key.toString('hex'), record);
  }
}

/** Describes a value in one line, which is quick to compare. */
export const lineOf = (value: Entry | DamagedValue): string =>
  'value' in value
    ? `${value.instance}@${value.ballot}=${Buffer.from(value.value)}`
    : `${value.instance} ${JSON.stringify(value.remains)}`;
