// The jobs that only read, on connections that stay open.

import { DATABASE, type Endpoint } from '../../rigs/rig.ts';
import { phpRequests, timedSysbench } from '../clients/run.ts';
import { BIG, dumpOfWide, needBig, runFile, WIDE_ROWS } from '../inputs.ts';
import { type Group, type Row, requireEqual } from '../job.ts';
import { shell, tool } from '../programs.ts';
import type { Cost } from '../results.ts';
import type { Site } from '../site.ts';
import { HAPROXY, onBothPorts, READ_ONLY, READ_WRITE, ROUTER, STATEMENT_AWARE, type Way, type Work } from '../ways.ts';

/** The other ports must reach nine tenths of the read-write port's rate. */
const SELECTS_LIMIT = 1 / 0.9;
/** One read of a large result is too short to be timed well. */
const READS = 3;
const AS_TEXT = '--db-ps-mode=disable';

const selects =
  (...options: readonly string[]): Work =>
  (site, at, count) =>
    timedSysbench(site, at, 'oltp_point_select', count, ...options);

function pointSelects(name: string, work: Work, ...proxies: readonly Way[]): readonly Row[] {
  const job = { job: name, size: [40_000, 'selects'] } as const;
  const readWrite = READ_WRITE(work);
  return [
    ...proxies.map((proxy) => ({ ...job, ours: readWrite, peer: proxy(work) })),
    ...[STATEMENT_AWARE, READ_ONLY].map((way) => ({ ...job, ours: way(work), peer: readWrite, limit: SELECTS_LIMIT })),
  ];
}

/** Runs the selects on one connection, and requires that `rows` arrive in all. */
function timedRead(site: Site, at: Endpoint, sql: string, rows: number, ...options: readonly string[]): Promise<Cost> {
  const client = tool('mysql', at, '--quick', '--raw', '-N', '--max-allowed-packet=1G', ...options, DATABASE);
  return site.timed(async () => requireEqual('The rows', await shell(`${client} -e '${sql}' | wc -l`), rows));
}

const readBig =
  (reads: number, ...options: readonly string[]): Work =>
  async (site, at, rows) => {
    await needBig(site, rows);
    return await timedRead(site, at, 'SELECT * FROM big;'.repeat(reads), reads * rows, ...options);
  };

const readWide: Work = async (site, at, kilobytes) => {
  if ((await site.value('SELECT LENGTH(c) FROM wide').catch(() => 0)) !== 1000 * kilobytes) {
    await site.value('DROP TABLE IF EXISTS wide');
    await runFile(site.rig.endpoint, dumpOfWide(site, kilobytes));
  }
  return await timedRead(site, at, 'SELECT * FROM wide;'.repeat(READS), READS * WIDE_ROWS);
};

function onAllPorts(job: Pick<Row, 'job' | 'size'>, work: Work): readonly Row[] {
  const rows = onBothPorts(job, work, HAPROXY);
  return [...rows, { ...rows[0], ours: READ_ONLY(work) }];
}

export const SELECTS: Group = {
  name: 'selects',
  rehearses: true,
  rows: [
    pointSelects('point selects as text', selects(AS_TEXT), HAPROXY, ROUTER),
    pointSelects('point selects, prepared', selects(), HAPROXY),
    onBothPorts(
      { job: 'point selects of one client', size: [5000, 'selects'] },
      selects(AS_TEXT, '--threads=1'),
      HAPROXY,
    ),
    onAllPorts({ job: 'prepare, execute and close', size: [10_000, 'selects'] }, phpRequests('prepare')),
  ].flat(),
};

export const RESULTS: Group = {
  name: 'results',
  rehearses: true,
  rows: [
    onAllPorts({ job: `read a table ${READS} times`, size: BIG }, readBig(READS)),
    onAllPorts({ job: `read ${WIDE_ROWS} large rows ${READS} times`, size: [4000, 'kB each'] }, readWide),
    onBothPorts({ job: 'read a table with zlib', size: BIG }, readBig(1, '--compression-algorithms=zlib'), HAPROXY),
    onBothPorts({ job: 'read a table with zstd', size: BIG }, readBig(1, '--compression-algorithms=zstd'), HAPROXY),
  ].flat(),
};
