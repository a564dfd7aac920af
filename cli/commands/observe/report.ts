import { accessSync, closeSync, constants, existsSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { packReport } from '../../../observe/report/archive.ts';
import { exitWith } from '../../exit.ts';
import { print } from '../../output.ts';
import type { Where } from '../../status-source.ts';
import { gatherParts } from './report-parts.ts';

export type ReportOptions = Where & Readonly<{ out?: string }>;

/** `phxsql report`: exits with 0 if it has written the archive, whatever the state of the cluster is. */
export async function writeReport(flags: ReportOptions): Promise<void> {
  const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '');
  const file = flags.out === '-' ? null : resolve(flags.out ?? `phxsql-report-${time}.tar.gz`);
  if (file === null && process.stdout.isTTY) throw cannotWrite('stdout', 'it is a terminal');
  if (file !== null && existsSync(file)) throw cannotWrite(file, 'the file exists already');
  if (flags.config !== undefined) requireReadable(flags.config);
  const { bytes, listing } = await packReport(await gatherParts(flags));
  if (file === null) {
    await new Promise<void>((done, fail) => {
      process.stdout.write(bytes, (error) => (error ? fail(cannotWrite('stdout', reasonOf(error))) : done()));
    });
    process.stderr.write(`${listing}\n`);
  } else {
    writeNewFile(file, bytes);
    await print(`${listing}\n\nThe report is in ${file}. Read it before you share it.`);
  }
  return await exitWith(0);
}

/** An invalid configuration is worth a report, but a mistyped path is not. */
function requireReadable(config: string): void {
  try {
    accessSync(config, constants.R_OK);
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `Cannot read ${config}: ${reasonOf(error)}.`, {
      hint: 'Check the path, and run this command as the user that runs the node.',
    });
  }
}

function writeNewFile(file: string, bytes: Uint8Array): void {
  let descriptor: number | null = null;
  try {
    descriptor = openSync(file, 'wx', 0o600);
    writeFileSync(descriptor, bytes);
    closeSync(descriptor);
  } catch (error) {
    if (descriptor !== null) rmSync(file, { force: true });
    throw cannotWrite(file, reasonOf(error));
  }
}

const cannotWrite = (place: string, reason: string): PhxError =>
  new PhxError('CONFIG_INVALID', `Cannot write the report to ${place}: ${reason}.`, {
    hint: 'Name a new file with --out.',
  });
