import { type Link, StepFailed } from '../target/link.ts';
import { type Asked, askEveryNode, DATABASE, type Stage, type Workload } from './workload.ts';

/** Writes nothing. At the end it asks every mysqld for the checksum of each table of the other workloads. */
export class TablesWorkload implements Workload {
  readonly name = 'tables';
  readonly ports = ['node'] as const;
  readonly tables: readonly string[] = [];

  clients(): readonly Promise<void>[] {
    return [];
  }

  async finish(stage: Stage): Promise<void> {
    const end = performance.now() + stage.lastReadMs;
    for (;;) {
      const executed = new Set<string>();
      await askEveryNode(stage, this.name, () => [checksums(executed)]);
      // Something was written between two of the queries, so their results cannot be compared.
      if (executed.size <= 1 || performance.now() >= end) return;
    }
  }
}

const checksums = (seen: Set<string>): Asked => ({
  f: 'final',
  value: null,
  work: async (link) => {
    const executed = await executedBy(link);
    const names = await link.query<{ name: string }[]>(
      'SELECT table_name AS name FROM information_schema.tables WHERE table_schema = ? ORDER BY name',
      [DATABASE],
      'none',
    );
    const tables: Record<string, number | null> = {};
    for (const { name } of names) {
      const rows = await link.query<{ Checksum: number | null }[]>(`CHECKSUM TABLE ${name}`, [], 'none');
      tables[name] = rows[0]?.Checksum ?? null;
    }
    if ((await executedBy(link)) !== executed) throw new StepFailed('fail', 'something was written meanwhile');
    seen.add(executed);
    return { executed, tables };
  },
});

async function executedBy(link: Link): Promise<string> {
  const rows = await link.query<{ executed: string }[]>('SELECT @@GLOBAL.gtid_executed AS executed', [], 'none');
  return rows[0]?.executed ?? '';
}
