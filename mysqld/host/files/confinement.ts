// Finds out whether AppArmor keeps mysqld from files that it needs. MySQL's packages for Ubuntu load such a profile.

import { randomUUID } from 'node:crypto';
import { access, constants, realpath, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PhxError } from '../../../base/errors.ts';
import type { MysqlInstall } from '../../../base/mysql-install.ts';
import { readIfThere } from '../../../base/system/durable-file.ts';
import { runCommand } from '../../../base/system/run-command.ts';

const ANSWER_MS_MAX = 20_000;
const SWITCH = '/sys/module/apparmor/parameters/enabled';
const PROFILE = '/etc/apparmor.d/usr.sbin.mysqld';
const LOCAL_RULES = '/etc/apparmor.d/local/usr.sbin.mysqld';
/** A temporary folder has another name each time, so its rule is for the folder that holds it. */
const TEMPORARY = /(?<=.)\/phxsql-[a-z]+-\w{6}(?:\/.*)?$/;

/** mysqld must be able to write below `folder`, and to read `files`. */
export type Needs = Readonly<{ folder: string; files?: readonly string[] }>;

/**
 * Only root may see which profiles are loaded, so mysqld itself is asked to open a file in each place. Other faults,
 * such as a full disk or a missing file, are left to those who use the files.
 *
 * @throws PhxError MYSQL_UNSUITABLE, with the command that adds the missing rules
 */
export async function requireUnhindered(
  { command }: Pick<MysqlInstall, 'command'>,
  { folder, files = [] }: Needs,
  switchFile = SWITCH,
): Promise<void> {
  if ((await readIfThere(switchFile).catch(() => null))?.trim() !== 'Y') return;
  const isHindered = async (file: string): Promise<boolean> => {
    await access(file, constants.R_OK);
    const argv = [...command, `--defaults-file=${file}`, '--print-defaults'];
    return (await runCommand(argv, { timeoutMs: ANSWER_MS_MAX })).stderr.includes('open required defaults file');
  };
  // AppArmor judges a path after it has followed the links in it.
  const denied = new Map<string, string>();
  const probe = join(folder, `.phxsql-probe-${randomUUID()}`);
  const isFolderDenied = await writeFile(probe, '', { mode: 0o600 })
    .then(() => isHindered(probe))
    .finally(() => rm(probe, { force: true }))
    .catch(() => false);
  if (isFolderDenied) denied.set((await realpath(folder)).replace(TEMPORARY, ''), '/{,**}" rwk,');
  for (const file of files) if (await isHindered(file).catch(() => false)) denied.set(await realpath(file), '" r,');
  if (denied.size === 0) return;
  const rules = [...denied].map(([path, rest]) => `'"${literal(path)}${rest}'`).join(' ');
  const remedy = `printf '%s\\n' ${rules} | sudo tee -a ${LOCAL_RULES} && sudo apparmor_parser -r ${PROFILE}`;
  throw new PhxError('MYSQL_UNSUITABLE', `AppArmor keeps ${command.at(-1)} from ${[...denied.keys()].join(' and ')}.`, {
    hint: `Extend MySQL's profile on the host with: ${remedy}`,
  });
}

/** Escapes what a rule would take for a pattern, and what would end the quotes of the rule or of the shell. */
const literal = (path: string): string => path.replaceAll(/[\\"*?[\]{}^]/g, '\\$&').replaceAll("'", "'\\''");
