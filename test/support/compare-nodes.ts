// Compares the nodes of a test cluster with the engine of `phxsql verify`, without starting a process.

import { systemClock } from '../../base/system/system-clock.ts';
import { existingCluster, statusSourceOf } from '../../cli/local/cluster-dir.ts';
import { newProgress } from '../../observe/check/progress.ts';
import { Readers } from '../../observe/check/readers.ts';
import { Verification, type VerifyResult } from '../../observe/check/run.ts';
import { StatusCollector } from '../../observe/status/status-collector.ts';

/** `only` is a schema, SCHEMA.TABLE, or '' for everything. No node is taken out of service. */
export async function compareNodes({ dir }: Readonly<{ dir: string }>, only = '', load = 100): Promise<VerifyResult> {
  const source = statusSourceOf(dir, existingCluster(dir));
  const collector = new StatusCollector(source, systemClock);
  await using readers = new Readers(source, collector, systemClock);
  try {
    return await new Verification({
      only: only === '' ? [] : [only],
      load,
      clock: systemClock,
      readers,
      file: { write: () => {} },
      progress: newProgress(source.cluster, only),
      isolate: async () => {},
      say: () => {},
    }).run();
  } finally {
    await collector.close();
  }
}
