/** Compares a logical copy with the snapshot of the source that it was made from. */
import type { ConnectionOptions } from 'mysql2/promise';
import { subjectText } from '../../base/check/check-state.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { TableName } from '../shared/rows.ts';
import { hasPassed, NOTHING_COMPARED, type Proof, sumOf, THE_SOURCE } from './proof.ts';
import { COPY, connectWith, ORIGIN, ProofReader, subjectOf } from './proof-reader.ts';
import { pairSnapshot, proveTable } from './table-proof.ts';

/** It has sessions of its own, so that no setting of the copier's sessions can hide a difference. */
export class LogicalProof implements Disposable {
  readonly #origins: ProofReader[] = [];
  #gtids = GtidSet.EMPTY;
  #beganAt = 0;

  async connect(source: ConnectionOptions, sessions: number): Promise<void> {
    const side = { node: ORIGIN, server: THE_SOURCE, connect: connectWith(source) };
    for (let i = 0; i < sessions; i += 1) this.#origins.push(await ProofReader.of(side));
  }

  /** Call it while the source's tables are locked for the copier's snapshot. */
  async joinSnapshot(): Promise<void> {
    this.#beganAt = systemClock.now();
    const [gtids = ''] = await Promise.all(this.#origins.map((reader) => reader.snapshot()));
    this.#gtids = GtidSet.parse(gtids);
  }

  /** `wasAltered` says whether DDL has changed a table since the snapshot, which then no longer shows its rows. */
  async prove<Table extends TableName>(
    login: ConnectionOptions,
    tables: readonly Table[],
    wasAltered: (table: Table) => Promise<boolean>,
  ): Promise<Proof> {
    const waiting = tables.entries();
    const proofs: Proof[] = [];
    const work = async (origin: ProofReader): Promise<void> => {
      using copy = await ProofReader.of({
        node: COPY,
        server: 'the copy',
        connect: connectWith(login),
        isPrivate: true,
      });
      await copy.snapshot();
      const snapshot = pairSnapshot([origin, copy], this.#gtids, this.#beganAt);
      for (const [i, table] of waiting) {
        const proof = await proveTable(subjectOf(table), { snapshot: () => snapshot, isStandby: true });
        proofs[i] = !hasPassed(proof) && (await wasAltered(table)) ? altered(table) : proof;
      }
      await origin.leave();
    };
    await Promise.all(this.#origins.map(work));
    return sumOf(proofs);
  }

  [Symbol.dispose](): void {
    for (const reader of this.#origins) reader.close();
  }
}

/** The table was unchanged when it was copied, and the standby will apply that DDL. */
function altered(table: TableName): Proof {
  const name = subjectText(subjectOf(table));
  const warning = `${name} was not compared, because DDL has changed it on the source since it was copied. Run phxsql verify --source when the standby runs.`;
  return { ...NOTHING_COMPARED, warnings: [warning] };
}
