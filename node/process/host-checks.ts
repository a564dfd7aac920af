import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { existsSync, readdirSync, readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { createServer, type ListenOptions } from 'node:net';
import { dirname, join } from 'node:path';
import { delay } from '../../base/async.ts';
import { STORE_START_BYTES } from '../../base/disk-budget.ts';
import { PhxError } from '../../base/errors.ts';
import { requireFreeDisk } from '../../base/system/disk-space.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { isLoopback, type NodeAddress } from '../../base/topology.ts';
import { describeProcess } from '../../observe/pids/processes.ts';

/** Checks the host before anything starts: its ports, disk, mounts and name. */

/**
 * A new node needs room for system tables, redo log, undo log and the log store.
 */
export const NEW_NODE_BYTES = 700 * 1024 * 1024;

export type WantedPort = Readonly<{ node: number; what: string; host: string; port: number }>;

/** Every port something will listen on. */
export function portsOf(nodes: readonly NodeAddress[]): readonly WantedPort[] {
  return nodes.flatMap((node) =>
    (['rw', 'ro', 'split', 'dump', 'rpc', 'mysql', 'http'] as const).flatMap((what) => {
      const port = node[what];
      return port === undefined ? [] : [{ node: node.id, what, host: node.host, port }];
    }),
  );
}

/** A closed connection keeps its port for a minute (TIME_WAIT). */
const PASSING_MS_MAX = 70_000;
const PASSING_POLL_MS = 500;

type TakenPort = Readonly<{ text: string; passing: boolean }>;

/**
 * Throws PORT_IN_USE with every port that is in use and, where /proc shows it, the process. The default ports are in
 * Linux's range for outgoing connections, so a port that only such a connection holds is waited for.
 */
export async function checkPorts(
  ports: readonly WantedPort[],
  progress: (line: string) => void = () => {},
): Promise<void> {
  const end = performance.now() + PASSING_MS_MAX;
  for (let told = false; ; told = true) {
    const taken: TakenPort[] = [];
    for (const port of ports) {
      const found = await lookAt(port);
      if (found !== null) taken.push(found);
    }
    if (taken.length === 0) return;
    const list = taken.map(({ text }) => text).join('; ');
    if (taken.some(({ passing }) => !passing) || performance.now() >= end) {
      throw new PhxError('PORT_IN_USE', `Cannot use the ports: ${list}`, {
        hint: 'Free them, or move all ports of a new cluster with `phxsql cluster start --port-offset N`.',
      });
    }
    if (!told) progress(`waiting up to ${PASSING_MS_MAX / 1000} s for a connection on this machine to close: ${list}`);
    await delay(systemClock, PASSING_POLL_MS);
  }
}

async function lookAt({ node, what, host, port }: WantedPort): Promise<TakenPort | null> {
  const code = await tryListen({ host, port });
  if (code === null) return null;
  const at = `${host}:${port} (${what} of node ${node})`;
  if (code !== 'EADDRINUSE') return { text: `${at} cannot be used: ${code}`, passing: false };
  const owner = ownerOf(port);
  const by = owner === null ? '' : ` by process ${describeProcess({ pid: owner, startTicks: 0 })}`;
  return { text: `${at} is taken${by}`, passing: !isListenedOn(port) };
}

/** Existing nodes must be able to start on a nearly full disk, so that tables can be dropped. Throws DISK_TOO_SMALL. */
export function checkDisk(dir: string, newNodes: number, oldNodes: number): Promise<void> {
  return requireFreeDisk(
    dir,
    newNodes * NEW_NODE_BYTES + Math.min(1, oldNodes) * STORE_START_BYTES,
    `${newNodes + oldNodes} nodes`,
  );
}

/**
 * Refuses a new data directory that is a mount point. Unusable data is set aside by renaming its directory, which a
 * mount point does not allow. A node that already has data there may go on, and needs an operator only if the data must
 * be replaced.
 *
 * @throws PhxError CONFIG_INVALID
 */
export function checkMounts(dataDir: string, mountinfo = readFileSync('/proc/self/mountinfo', 'utf8')): void {
  const datadir = join(existsSync(dataDir) ? realpathSync(dataDir) : dataDir, 'mysql');
  const points = parseMounts(mountinfo).map(({ point }) => point);
  if (!points.includes(datadir) || existsSync(join(datadir, 'mysql.ibd'))) return;
  throw new PhxError('CONFIG_INVALID', `Cannot start the node: ${datadir} is a mount point`, {
    hint: `Mount that disk at ${dataDir} or above it. Only the log store may have a disk of its own, at ${join(dataDir, 'store')}.`,
  });
}

/** These are the ways in which file systems say that they have no sockets. */
const NO_SOCKETS: ReadonlySet<string | null> = new Set(['ENOTSUP', 'EPERM', 'EINVAL', 'EIO']);

/**
 * Refuses a folder that cannot hold mysqld's socket, like some that Windows or macOS shares with a container.
 *
 * @throws PhxError CONFIG_INVALID
 */
export async function checkSockets(socket: string, listen = tryListen): Promise<void> {
  // The name is no longer than that of mysqld's socket, so it fits the kernel's limit too.
  const path = join(dirname(socket), 'probe.sock');
  await rm(path, { force: true }).catch(() => {}); // A node that was killed here may have left it.
  const code = await listen({ path });
  if (!NO_SOCKETS.has(code)) return;
  throw new PhxError('CONFIG_INVALID', `Cannot start the node: ${dirname(socket)} cannot hold a socket (${code})`, {
    hint: 'Keep the data on a file system of Linux. With Docker, mount a named volume instead of a shared folder.',
  });
}

/**
 * Debian's /etc/hosts maps a machine's own name to 127.0.1.1. If `listen` is a single address, nothing listens there,
 * and this node's proxy could not reach its own mysqld.
 *
 * @throws PhxError CONFIG_INVALID
 */
export async function checkOwnName(
  { host, listen }: Readonly<{ host: string; listen: string }>,
  resolve: (name: string) => Promise<readonly LookupAddress[]> = (name) => lookup(name, { all: true }),
): Promise<void> {
  if (listen === '0.0.0.0' || listen === '::' || isLoopback(listen)) return;
  // A name that does not resolve now is resolved again at each connection.
  const [found] = await resolve(host).catch(() => []);
  if (found === undefined || !isLoopback(found.address)) return;
  throw new PhxError(
    'CONFIG_INVALID',
    `Cannot start the node: ${host} is ${found.address} here, and listen = "${listen}"`,
    {
      hint: `Give ${host} the address ${listen} in /etc/hosts, or remove listen from the configuration.`,
    },
  );
}

/** Decodes octal escapes such as \040 for a space (proc_pid_mountinfo(5)). */
const unescaped = (path: string): string =>
  path.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));

/** `root` is the directory of the file system that appears at `point`. */
export type Mount = Readonly<{ root: string; point: string; type: string }>;

/** Reads the text of /proc/PID/mountinfo. */
export function parseMounts(mountinfo: string): readonly Mount[] {
  return mountinfo.split('\n').flatMap((line) => {
    const fields = line.split(' ').map(unescaped);
    const [root = '', point] = fields.slice(3);
    return point === undefined ? [] : [{ root, point, type: fields[fields.indexOf('-') + 1] ?? '' }];
  });
}

/** The error code if the address cannot be bound, else null. */
function tryListen(address: ListenOptions): Promise<string | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? 'unknown'));
    server.listen({ ...address, exclusive: true }, () => server.close(() => resolve(null)));
  });
}

const TCP_TABLES = ['/proc/net/tcp', '/proc/net/tcp6'] as const;

/** The process that has a socket bound to this local port, if /proc shows it to us. */
export function ownerOf(port: number): number | null {
  const sockets = TCP_TABLES.flatMap((file) => socketsOn(file, port));
  const inodes = new Set(sockets.map(({ inode }) => inode).filter((inode) => inode !== '0'));
  if (inodes.size === 0) return null;
  for (const name of readdirSync('/proc')) {
    if (/^\d+$/.test(name) && holdsSocket(name, inodes)) return Number(name);
  }
  return null;
}

const TCP_LISTEN = '0A';

export function isListenedOn(port: number): boolean {
  return TCP_TABLES.some((file) => socketsOn(file, port).some(({ state }) => state === TCP_LISTEN));
}

type LocalSocket = Readonly<{ state: string; inode: string }>;

function socketsOn(file: string, port: number): readonly LocalSocket[] {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch {
    return []; // This kernel has no IPv6.
  }
  const wanted = port.toString(16).toUpperCase().padStart(4, '0');
  return text
    .split('\n')
    .slice(1)
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[1]?.endsWith(`:${wanted}`))
    .map((fields) => ({ state: fields[3] ?? '', inode: fields[9] ?? '0' }));
}

function holdsSocket(pid: string, inodes: ReadonlySet<string>): boolean {
  try {
    return readdirSync(`/proc/${pid}/fd`).some((fd) => {
      const socket = /^socket:\[(\d+)\]$/.exec(linkOf(`/proc/${pid}/fd/${fd}`));
      return socket?.[1] !== undefined && inodes.has(socket[1]);
    });
  } catch {
    return false; // The process is gone or belongs to another user.
  }
}

function linkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return '';
  }
}
