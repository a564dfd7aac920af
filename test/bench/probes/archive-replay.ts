/**
 * Compares the replay of the log archive with `mysqlbinlog | mysql`, on the same binlog and the same data.
 *
 *   node test/bench/probes/archive-replay.ts [--mib 1024[,10240]] [--workload oltp|inserts|documents]
 *
 * Both servers have the same settings, with no binlog and no flush at commit, which is the best case for the pipe. Our
 * time includes checking and unpacking the archive. Neither time includes the start of mysqld.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempDisposableSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isDeepStrictEqual, parseArgs } from 'node:util';
import { planReplay } from '../../../backup/archive/plan.ts';
import { APPLIER_OPTIONS } from '../../../backup/archive/relay-applier.ts';
import { replayInto } from '../../../backup/archive/replay.ts';
import { openTarget } from '../../../backup/target/open-target.ts';
import { shellWord } from '../../../base/text/wording.ts';
import { applierArgs } from '../../../mysqld/settings/statement-settings.ts';
import { archiveBinlogs, binlogsIn, LIKE_A_MASTER, logFacts } from '../../support/fixtures/archive-binlogs.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { known, positives } from '../flags.ts';

const MiB = 1024 * 1024;
const SESSIONS = 16;
const ROWS = 100_000;
const DOCUMENTS = 20_000;
const SETTINGS = ['--innodb-buffer-pool-size=1G', '--innodb-redo-log-capacity=1G'];
const CHECKSUM = 'CHECKSUM TABLE b.t, b.documents';
/** About 6 kB of text, which compresses to a quarter. */
const DOCUMENT =
  "CONCAT(HEX(RANDOM_BYTES(1000)), HEX(RANDOM_BYTES(500)), REPEAT(CONCAT('item ', i + 100000, ' '), 250))";
const FILLER = 'RANDOM_BYTES(60), REPEAT(CHAR(97 + i % 26), 120)';

/** One transaction. `oltp` has the shape of sysbench's oltp_write_only, and `i` is a row of the session's own. */
const WORKLOADS = {
  oltp: `START TRANSACTION; UPDATE b.t SET k = k + 1 WHERE id = i; SET i = (i + ${SESSIONS * 1009}) % ${ROWS};
    UPDATE b.t SET c = RANDOM_BYTES(60) WHERE id = i; SET i = (i + ${SESSIONS * 1009}) % ${ROWS};
    DELETE FROM b.t WHERE id = i; INSERT INTO b.t VALUES (i, i, ${FILLER}); COMMIT`,
  inserts: `INSERT INTO b.t VALUES (NULL, i, ${FILLER})`,
  documents: `UPDATE b.documents SET body = ${DOCUMENT} WHERE id = i % ${DOCUMENTS}`,
} as const;
type Workload = keyof typeof WORKLOADS;

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000;
}

const executedOn = async (server: PlainServer): Promise<string> =>
  String((await server.query('SELECT @@gtid_executed AS g'))[0]?.['g']);

async function createTable(server: PlainServer, workload: Workload): Promise<void> {
  await server.query(
    'CREATE DATABASE b',
    'CREATE TABLE b.t (id INT AUTO_INCREMENT PRIMARY KEY, k INT, c VARBINARY(60), pad VARCHAR(120), KEY (k))',
    `SET cte_max_recursion_depth = ${ROWS}, sql_mode = 'NO_AUTO_VALUE_ON_ZERO'`,
    `INSERT INTO b.t WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS - 1})
       SELECT i, i, ${FILLER} FROM n`,
    'CREATE TABLE b.documents (id INT PRIMARY KEY, body TEXT)',
    `INSERT INTO b.documents SELECT i, ${DOCUMENT} FROM (SELECT id AS i FROM b.t) AS n
       WHERE i < ${workload === 'documents' ? DOCUMENTS : 0}`,
    `CREATE PROCEDURE b.work (session INT, n INT) BEGIN DECLARE i INT; WHILE n > 0 DO
       SET i = FLOOR(RAND() * ${ROWS / SESSIONS}) * ${SESSIONS} + session, n = n - 1; ${WORKLOADS[workload]};
     END WHILE; END`,
  );
}

async function pipeBinlogs(files: readonly string[], server: PlainServer): Promise<void> {
  const { mysqlbinlog, client } = testMysqlInstall();
  if (mysqlbinlog === null || client === null) throw new Error('This MySQL has no mysqlbinlog or no mysql client.');
  const read = [...mysqlbinlog, '--no-defaults', ...files];
  const write = [...client, '--no-defaults', '--binary-mode', '-uroot', `--socket=${server.socket}`];
  const command = [read, write].map((words) => words.map(shellWord).join(' ')).join(' | ');
  const [code] = await once(spawn('bash', ['-o', 'pipefail', '-c', command], { stdio: 'inherit' }), 'exit');
  if (code !== 0) throw new Error(`mysqlbinlog | mysql ended with status ${code}.`);
}

async function measure(mib: number, workload: Workload): Promise<string> {
  using home = mkdtempDisposableSync(join(tmpdir(), 'phx-bench-replay-'));
  await using servers = new AsyncDisposableStack();
  const master = await PlainServer.make(join(home.path, 'master'));
  servers.defer(() => master.kill());
  await master.start([...LIKE_A_MASTER, ...SETTINGS]);
  await createTable(master, workload);
  const backup = { gtidSet: await executedOn(master), finishedAt: new Date().toISOString() };
  await master.stop();
  const base = join(home.path, 'base');
  cpSync(master.datadir, base, { recursive: true, filter: (path) => !/binlog\.|auto\.cnf/.test(path) });

  const older = binlogsIn(master.datadir).length;
  const files = (): string[] => binlogsIn(master.datadir).slice(older);
  await master.start([...LIKE_A_MASTER, ...SETTINGS, '--max-binlog-size=128M']);
  while (files().reduce((sum, file) => sum + statSync(file).size, 0) < mib * MiB) {
    await Promise.all(Array.from({ length: SESSIONS }, (_, session) => master.query(`CALL b.work(${session}, 200)`)));
  }
  const [gtidSet, expected] = [await executedOn(master), await master.query(CHECKSUM)];
  await master.stop();
  const archive = { target: await openTarget(join(home.path, 'target')), key: null };
  const { transactions } = await archiveBinlogs(archive, files(), logFacts(gtidSet, { purged: backup.gtidSet }));

  const timed = async (name: string, replay: (server: PlainServer) => Promise<unknown>): Promise<number> => {
    const server = PlainServer.at(join(home.path, name));
    servers.defer(() => server.kill());
    cpSync(base, server.datadir, { recursive: true });
    await server.start([...applierArgs({}), ...APPLIER_OPTIONS, ...SETTINGS]);
    const took = await seconds(() => replay(server));
    if (!isDeepStrictEqual(await server.query(CHECKSUM), expected)) throw new Error(`${name} gave other data.`);
    await server.kill();
    rmSync(server.datadir, { recursive: true });
    return took;
  };
  const ours = await timed('replay', async (server) =>
    replayInto(server, await planReplay(archive, [backup], { kind: 'end' }), { datadir: server.datadir }),
  );
  const pipe = await timed('pipe', (server) => pipeBinlogs(files(), server));
  const peakMib = Math.round(process.resourceUsage().maxRSS / 1024);
  const cells = [workload, mib, transactions, pipe.toFixed(1), ours.toFixed(1), (pipe / ours).toFixed(1), peakMib];
  return `| ${cells.join(' | ')} |`;
}

const { values } = parseArgs({
  options: { mib: { type: 'string', default: '1024' }, workload: { type: 'string', default: 'oltp' } },
});
const sizes = positives('mib', values.mib);
const workloads = known('workload', values.workload.split(','), Object.keys(WORKLOADS) as Workload[]);
console.log('| workload | binlog, MiB | transactions | pipe, s | replay, s | times as fast | our peak memory, MiB |');
console.log('|---|---|---|---|---|---|---|');
for (const workload of workloads) for (const mib of sizes) console.log(await measure(mib, workload));
