import { readFileSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { inParallel } from '../../base/parallel.ts';
import { isMissing } from '../../base/system/durable-file.ts';
import { isSameFile, openFilesOf, sharesPath } from '../../base/system/process-files.ts';

/** A failover waits for the search for mysqlds, so this many command lines are read at a time. */
const READS_AT_ONCE = 16;

/**
 * Returns the pids of every mysqld that was started with our option file: the supervisor's child, or an orphan of an
 * earlier run (docs/SCHEDULES.md 12).
 */
export async function findMysqlds(defaultsFile: string): Promise<readonly number[]> {
  const found: number[] = [];
  const pids = (await readdir('/proc')).filter((entry) => /^\d+$/.test(entry)).map(Number);
  await inParallel(pids.filter(mayBeProgram), READS_AT_ONCE, async (pid) => {
    if (await runsWith(pid, defaultsFile)) found.push(pid);
  });
  return found;
}

/**
 * Returns false for a kernel thread, which has no memory of its own. On a large machine, most processes are kernel
 * threads. Reading a command line can block while its process hangs, but reading the size cannot, so it is synchronous.
 */
function mayBeProgram(pid: number): boolean {
  try {
    return !readFileSync(`/proc/${pid}/statm`, 'utf8').startsWith('0 ');
  } catch {
    return true;
  }
}

/** `pid` is a mysqld that was started with our option file. */
export async function runsWith(pid: number, defaultsFile: string): Promise<boolean> {
  // The file itself is replaced at each start, so its directory is compared.
  return optionFileOfMysqld(await commandLine(pid)) === defaultsFile && sharesPath(pid, dirname(defaultsFile));
}

/** Returns the --defaults-file of a mysqld's command line, or null if it has none or runs another program. */
export function optionFileOfMysqld(command: readonly string[]): string | null {
  const flag = '--defaults-file=';
  const option = command.find((word) => word.startsWith(flag));
  if (option === undefined) return null;
  // An unpacked mysqld runs through a loader, so its name need not be the first word.
  const names = command.slice(0, command.indexOf(option)).map((word) => basename(word));
  const isServer = names.some((name) => name.startsWith('mysqld') && !name.startsWith('mysqldump'));
  return isServer ? option.slice(flag.length) : null;
}

/** Empty for a process that is gone or a zombie. */
async function commandLine(pid: number): Promise<readonly string[]> {
  const text = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
  return text.split('\0');
}

/** Returns the fields of proc_pid_stat(5) that follow the name, which may hold blanks, or null if `pid` is gone. */
async function statFields(pid: number): Promise<readonly string[] | null> {
  const text = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => null);
  return text?.slice(text.lastIndexOf(')') + 2).split(' ') ?? null;
}

/** Returns when `pid` started, in clock ticks since boot, or null if it is gone. With the pid this is unique. */
export async function startTicks(pid: number): Promise<number | null> {
  const field = (await statFields(pid))?.[19];
  return field === undefined ? null : Number(field);
}

/**
 * Returns the pids that hold a lock on `path`, from /proc/locks. mysqld locks ibdata1 for as long as it may write to
 * the data directory, so this also finds a mysqld that was started by hand. Some file systems show a different device
 * number there than stat() does. In that case the process must also have the file open.
 */
export async function lockHolders(path: string): Promise<readonly number[]> {
  const stats = await stat(path, { bigint: true }).catch((error: unknown) => {
    if (isMissing(error)) return null;
    throw error;
  });
  if (stats === null) return [];
  const major = Number(((stats.dev >> 8n) & 0xfffn) | ((stats.dev >> 32n) & ~0xfffn));
  const minor = Number((stats.dev & 0xffn) | ((stats.dev >> 12n) & ~0xffn));
  const holders = new Set<number>();
  for (const { pid, device, inode } of parseLocks(await readFile('/proc/locks', 'utf8'))) {
    if (inode !== stats.ino) continue;
    if ((device.major === major && device.minor === minor) || hasOpen(pid, path)) holders.add(pid);
  }
  return [...holders];
}

type Lock = Readonly<{ pid: number; device: Readonly<{ major: number; minor: number }>; inode: bigint }>;

/** Lines such as `9: POSIX  ADVISORY  WRITE 8075 fe:00:2171271 0 EOF`. */
export function parseLocks(text: string): readonly Lock[] {
  return text.split('\n').flatMap((line) => {
    const match = /\b(?:READ|WRITE)\s+(-?\d+)\s+([0-9a-f]+):([0-9a-f]+):(\d+)\s/i.exec(line);
    if (match === null) return [];
    const [, pid, major, minor, inode] = match as unknown as [string, string, string, string, string];
    const device = { major: Number.parseInt(major, 16), minor: Number.parseInt(minor, 16) };
    return [{ pid: Number(pid), device, inode: BigInt(inode) }];
  });
}

function hasOpen(pid: number, path: string): boolean {
  return (openFilesOf(pid) ?? []).some((file) => basename(file.path) === basename(path) && isSameFile(file.link, path));
}

/** Nothing happens if it is gone already. */
export function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') {
      throw new PhxError('MYSQL_DOWN', `kill mysqld ${pid}: not permitted`, {
        cause: error,
        hint: `it was started outside PhxSQL on this node's data: stop it as its owner, or as root (kill ${pid})`,
      });
    }
  }
}
