// Writes the seeded files that the jobs load, and fills the tables that they read.

import { appendFileSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { Prng } from '../../../base/prng.ts';
import { DATABASE, type Endpoint, type Tables } from '../rigs/rig.ts';
import { prepare } from '../sysbench.ts';
import { requireEqual } from './job.ts';
import { shell, tool } from './programs.ts';
import type { Site } from './site.ts';

const SEED = 1;
const ROWS_PER_INSERT = 2000;
const TEXT_BYTES = 450;
/** This many rows of the table `big` make 90 MB of text. */
export const BIG = [200_000, 'rows'] as const;
export const CREATE_BIG = 'CREATE TABLE big (id INT PRIMARY KEY, k INT, c VARCHAR(500), KEY (k))';
export const WIDE_ROWS = 10;
const CREATE_WIDE = 'CREATE TABLE wide (id INT PRIMARY KEY, c LONGTEXT)';

const hexText = (random: Prng, length: number): string => Buffer.from(random.bytes(length / 2)).toString('hex');

/** All set-ups of a run get the same file. */
function inputFile(site: Site, name: string, pieces: (random: Prng) => Iterable<string>): string {
  const file = join(site.dir, name);
  if (!existsSync(file)) for (const piece of pieces(new Prng(SEED))) appendFileSync(file, piece);
  return file;
}

function* batchesOfBig(random: Prng, rows: number): Generator<readonly (readonly [number, number, string])[]> {
  for (let first = 0; first < rows; first += ROWS_PER_INSERT) {
    const length = Math.min(ROWS_PER_INSERT, rows - first);
    yield Array.from({ length }, (_, i) => [first + i, random.below(5000), hexText(random, TEXT_BYTES)] as const);
  }
}

export const dumpOfBig = (site: Site, rows: number): string =>
  inputFile(site, `big-${rows}.sql`, function* (random) {
    yield `${CREATE_BIG};\n`;
    for (const batch of batchesOfBig(random, rows)) {
      yield `INSERT INTO big VALUES ${batch.map(([id, k, c]) => `(${id},${k},'${c}')`).join()};\n`;
    }
  });

export const tabSeparatedBig = (site: Site, rows: number): string =>
  inputFile(site, `big-${rows}.tsv`, function* (random) {
    for (const batch of batchesOfBig(random, rows)) yield batch.map((row) => `${row.join('\t')}\n`).join('');
  });

export const dumpOfWide = (site: Site, kilobytes: number): string =>
  inputFile(site, `wide-${kilobytes}.sql`, function* (random) {
    yield `${CREATE_WIDE};\n`;
    for (let id = 0; id < WIDE_ROWS; id += 1) {
      yield `INSERT INTO wide VALUES (${id},'${hexText(random, 1000 * kilobytes)}');\n`;
    }
  });

export const migration = (site: Site, statements: number): string =>
  inputFile(site, `ddl-${statements}.sql`, function* () {
    for (let i = 0; i < statements / 4; i += 1) {
      yield `CREATE TABLE m${i} (id INT PRIMARY KEY, a INT);\nALTER TABLE m${i} ADD b INT;\n`;
      yield `CREATE INDEX a ON m${i} (a);\nDROP TABLE m${i};\n`;
    }
  });

/** Feeds a file to the mysql client. */
export const runFile = (at: Endpoint, file: string, ...options: readonly string[]): Promise<string> =>
  shell(`${tool('mysql', at, '--max-allowed-packet=1G', ...options, DATABASE)} < ${file}`);

export const COUNT_BIG = `SELECT COUNT(*) AS n FROM ${DATABASE}.big`;

/** Checks what a copy of a server has answered to COUNT_BIG. */
export const requireCopied = (answer: readonly Record<string, unknown>[], rows: number): void =>
  requireEqual('The rows of the copy', answer[0]?.['n'], rows);

export async function requireRowsInBig(site: Site, rows: number): Promise<void> {
  requireEqual('The rows of the table', await site.value(COUNT_BIG), rows);
}

/** Loads the table `big`, unless an earlier job has left it with this size. */
export async function needBig(site: Site, rows: number): Promise<void> {
  if ((await site.value(COUNT_BIG).catch(() => 0)) === rows) return;
  await site.value('DROP TABLE IF EXISTS big');
  await runFile(site.rig.endpoint, dumpOfBig(site, rows));
}

export const SYSBENCH_TABLES: Tables = { count: 1, rows: 20_000 };

export const needSysbenchTables = (site: Site): Promise<void> =>
  site.once('sysbench', () => prepare(site.rig.endpoint, SYSBENCH_TABLES));
