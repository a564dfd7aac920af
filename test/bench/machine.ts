import { execFileSync } from 'node:child_process';
import { closeSync, fdatasyncSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { cpus, release, tmpdir, totalmem } from 'node:os';
import { join } from 'node:path';
import { testMysqlInstall } from '../support/mysqld.ts';
import { whole } from './markdown.ts';

export type Machine = Readonly<{
  cpu: string;
  cores: number;
  memoryGiB: number;
  kernel: string;
  fileSystem: string;
  /** Returns how many times a second 4 KiB can be appended and fdatasynced in sequence. */
  fsyncsPerSecond: number;
  node: string;
  mysql: string;
  sysbench: string;
  haproxy: string;
  commit: string;
  at: string;
}>;

const FSYNC_MS = 1000;

export function machine(): Machine {
  const cores = cpus();
  return {
    cpu: cores[0]?.model ?? 'unknown',
    cores: cores.length,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    fileSystem: fileSystemOf(tmpdir()),
    fsyncsPerSecond: fsyncRate(),
    node: process.version,
    mysql: testMysqlInstall().version,
    sysbench: firstLine('sysbench', ['--version']),
    haproxy: firstLine('haproxy', ['-v']),
    commit: commitNow(),
    at: new Date().toISOString(),
  };
}

export const describeMachine = (machine: Machine): string =>
  [
    `Hardware: ${machine.cores} × ${machine.cpu}, ${machine.memoryGiB} GiB, Linux ${machine.kernel}, ${machine.fileSystem} with ${whole(machine.fsyncsPerSecond)} fdatasyncs of 4 KiB a second.`,
    `Software: MySQL ${machine.mysql}, Node ${machine.node}, ${machine.sysbench}.`,
  ].join('\n');

export function commitNow(checkout = '.'): string {
  const git = (...args: readonly string[]): string => firstLine('git', ['-C', checkout, ...args]);
  const commit = git('rev-parse', '--short', 'HEAD');
  return git('status', '--porcelain', '--untracked-files=no') === '' ? commit : `${commit} and changes`;
}

/** The fdatasyncs a second in the temporary directory, which bound the cost of any commit from below. */
export function fsyncRate(ms = FSYNC_MS): number {
  const dir = mkdtempSync(join(tmpdir(), 'phx-fsync-'));
  try {
    const fd = openSync(join(dir, 'file'), 'w');
    const block = Buffer.alloc(4096, 1);
    const began = performance.now();
    let count = 0;
    while (performance.now() - began < ms) {
      writeSync(fd, block);
      fdatasyncSync(fd);
      count += 1;
    }
    const seconds = (performance.now() - began) / 1000;
    closeSync(fd);
    return Math.round(count / seconds);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

function fileSystemOf(path: string): string {
  return firstLine('stat', ['--file-system', '--format=%T', path]);
}

function firstLine(file: string, args: readonly string[]): string {
  try {
    return (
      execFileSync(file, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] })
        .split('\n')[0]
        ?.trim() ?? ''
    );
  } catch {
    return ''; // The program is not installed.
  }
}

/** Returns the last minute's load average, which shows whether other work disturbed the measurement. */
export function loadAverage(): number {
  return Number(readFileSync('/proc/loadavg', 'utf8').split(' ')[0]);
}
