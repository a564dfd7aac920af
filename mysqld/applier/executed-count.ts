// Counts the transactions that a mysqld has executed.

import { batchHoles } from '../../mysql/gtid/batch-gtids.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { Query } from '../mysqld-admin.ts';

/** The count includes the members of batches, whose GTIDs mysqld does not list yet. */
export async function countExecuted(query: Query): Promise<number> {
  const [row] = await query('SELECT @@GLOBAL.gtid_executed AS gtids');
  const listed = GtidSet.parse(String(row?.['gtids'] ?? '').replaceAll(/\s/g, ''));
  return listed.count() + batchHoles(listed).count();
}
