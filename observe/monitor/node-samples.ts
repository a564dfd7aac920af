import { isLow } from '../../base/disk-budget.ts';
import { flag, type Sample } from '../metrics/measures.ts';
import { applierSamples } from '../metrics/of-applier.ts';
import { standbySamples, wayBackSamples } from '../metrics/of-standby.ts';
import { residentBytes } from '../pids/processes.ts';
import type { HealthFacts } from './health.ts';
import { leader, replica } from './health.ts';

// This file provides the metrics of the node as a whole.

export type NodeFacts = HealthFacts &
  Readonly<{
    cluster: string;
    version: string;
    /** The disk of data_dir, and that of the log store if it has its own. Empty while one of them hangs. */
    disks: readonly Readonly<{ path: string; freeBytes: number; sizeBytes: number }>[];
    /** When each certificate expires (wall-clock ms), by its use: `node` or `mysql`. Empty without TLS. */
    certificatesExpireAt: Readonly<Record<string, number>>;
  }>;

/** The metrics that the monitor provides itself, in addition to those of the other processes. */
export function nodeSamples(facts: NodeFacts): readonly Sample[] {
  const { news, view, self, status, disks, cluster, version, certificatesExpireAt } = facts;
  const processes = (news?.processes ?? []).filter(({ name }) => name !== 'mysqld');
  const mysqld = news?.processes.find(({ name }) => name === 'mysqld');
  const mysql = typeof status === 'string' ? '' : (status.view.agent?.mysqlVersion ?? '');
  // `disks` are known even while a full disk keeps binlogsvr from running.
  const measured = typeof status === 'string' ? [] : (status.space?.disks ?? []);
  return [
    { name: 'phxsql_build_info', labels: { version, mysql, cluster, node: String(self) }, value: 1 },
    ...processes.flatMap(({ name, pid, starts }): Sample[] => [
      { name: 'phxsql_process_up', labels: { process: name }, value: flag(pid !== null) },
      { name: 'phxsql_process_starts_total', labels: { process: name }, value: starts },
    ]),
    ...(mysqld === undefined ? [] : mysqldSamples(mysqld)),
    { name: 'phxsql_is_master', value: flag(leader(facts).passed) },
    { name: 'phxsql_is_replica', value: flag(replica(facts, Number.POSITIVE_INFINITY).passed) },
    { name: 'phxsql_has_master', value: flag((view?.master ?? null) !== null) },
    ...standbySamples(typeof status === 'string' ? null : status.view.agent),
    ...wayBackSamples(typeof status === 'string' ? null : status.view.agent),
    ...applierSamples(typeof status === 'string' ? null : status.view.agent),
    {
      name: 'phxsql_writes_refused',
      value: flag(typeof status !== 'string' && status.view.agent?.refusesWrites === true),
    },
    ...[...disks, ...measured.filter(({ path }) => !disks.some((disk) => disk.path === path))].flatMap(diskSamples),
    ...measured.flatMap(({ path, uses }) =>
      uses.map(({ use, bytes }): Sample => ({ name: 'phxsql_disk_used_bytes', labels: { path, use }, value: bytes })),
    ),
    ...Object.entries(certificatesExpireAt).map(
      ([use, at]): Sample => ({
        name: 'phxsql_certificate_expiry_timestamp_seconds',
        labels: { use },
        value: at / 1000,
      }),
    ),
  ];
}

function mysqldSamples({ pid, starts }: Readonly<{ pid: number | null; starts: number }>): readonly Sample[] {
  const bytes = pid === null ? null : residentBytes(pid);
  return [
    { name: 'phxsql_mysqld_up', value: flag(pid !== null) },
    { name: 'phxsql_mysqld_starts_total', value: starts },
    ...(bytes === null ? [] : [{ name: 'phxsql_mysqld_resident_memory_bytes', value: bytes } as const]),
  ];
}

function diskSamples({ path, freeBytes, sizeBytes }: NodeFacts['disks'][number]): readonly Sample[] {
  const labels = { path };
  return [
    { name: 'phxsql_disk_free_bytes', labels, value: freeBytes },
    { name: 'phxsql_disk_size_bytes', labels, value: sizeBytes },
    { name: 'phxsql_disk_low', labels, value: flag(isLow({ freeBytes, sizeBytes })) },
  ];
}
