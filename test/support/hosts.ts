// Simulates several hosts on one machine with Linux namespaces.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import {
  chmodSync,
  closeSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { defaultCacheDir } from '../../config/install/cache-dir.ts';
import { nodeLogs } from './evidence/node-logs.ts';
import { eventually } from './wait.ts';

/** Each host has its own copy of these directories. It shares the rest of this machine's file system. */
const OWN = ['/etc', '/var/lib', '/var/cache'];
const HOME = '/var/lib/home';
/** These scripts replace what the hosts lack: a route to the package registry, sshd and systemd. */
const TOOLS = fileURLToPath(new URL('host-tools', import.meta.url));
/** Without this, each node would size MySQL for all the memory of the machine that the hosts share. */
const SHARED_MEMORY = { PHXSQL_SERVER_MEMORY: '1G' };
const SAID_MAX = 20_000;
/** The time allowed for reading a process's last output after it exits. */
const OUTPUT_MS = 500;
/** After Ctrl-C a command gets this time beyond its limit, because it may have a cluster to remove. */
const CLEAN_UP_MS = 120_000;

export type Said = Readonly<{ code: number | null; output: string }>;
export type RunOptions = Readonly<{
  timeoutMs: number;
  input?: string;
  /** Sends Ctrl-C once the output matches this. */
  interruptAfter?: RegExp;
  /** Returns once the output matches this, and leaves the command running. The exit code is then null. */
  leaveAfter?: RegExp;
  env?: NodeJS.ProcessEnv;
}>;

/**
 * Creates hosts on this machine, so that tests can follow the documentation word for word. Each host has its own
 * processes, network address, name, /etc and /var/lib. This needs root. Disposing of the object removes everything.
 *
 *    switch (a bridge in a network of its own) ─┬─ db1 10.0.0.1
 *                                               └─ db2 10.0.0.2 …
 */
export class Hosts implements Disposable {
  readonly dir = mkdtempSync(join(tmpdir(), 'phx-hosts-'));
  readonly #processes: ChildProcess[] = [];
  readonly #inits = new Map<string, number>();
  #nodeEnv: NodeJS.ProcessEnv = {};

  /** `hosts` maps names to addresses. */
  static async start(hosts: Readonly<Record<string, string>>): Promise<Hosts> {
    const made = new Hosts();
    nodeLogs.watch(made.dir);
    try {
      cpSync(TOOLS, join(made.dir, 'bin'), { recursive: true });
      made.#provideNode();
      const hub = await made.#unshared('ip link add br0 type bridge && ip link set br0 up');
      const names = Object.entries(hosts).map(([name, address]) => `${address} ${name}`);
      for (const [name, address] of Object.entries(hosts)) await made.#host(name, address, names, hub);
      return made;
    } catch (error) {
      made[Symbol.dispose]();
      throw error;
    }
  }

  /** Where `path` of a host is on this machine. */
  at(host: string, path: string): string {
    return join(this.dir, host, path);
  }

  /**
   * Runs a shell command as root in `folder` of a host. It resolves whatever the exit code is.
   *
   * @param host the host, or null for this machine, from which `ssh` and `scp` reach the hosts
   */
  run(host: string | null, folder: string, command: string, options: RunOptions): Promise<Said> {
    const given: NodeJS.ProcessEnv = {
      ...process.env,
      ...(host === null ? {} : { HOME, ...SHARED_MEMORY }),
      ...options.env,
    };
    const env = { ...given, ...this.#nodeEnv, PATH: `${join(this.dir, 'bin')}:${given['PATH']}`, HOSTS_DIR: this.dir };
    const enter = host === null ? ['env'] : ['nsenter', ...this.#inside(host)];
    const network = openSync('/proc/self/ns/net', 'r');
    const child = spawn(enter[0] as string, [...enter.slice(1), 'bash', '-c', `cd ${folder} && ${command}`], {
      env,
      stdio: ['pipe', 'pipe', 'pipe', network],
      detached: true,
    });
    closeSync(network);
    const [stdin, stdout, stderr] = child.stdio as [Writable, Readable, Readable, unknown, unknown];
    const signal = (name: NodeJS.Signals): void => {
      if (child.pid !== undefined && child.exitCode === null) process.kill(-child.pid, name);
    };
    stdin.on('error', () => {}); // The command need not read its input.
    stdin.end(options.input ?? '');
    let output = '';
    let interrupted = false;
    const take = (chunk: Buffer): void => {
      output = (output + chunk.toString()).slice(-SAID_MAX);
      if (interrupted || options.interruptAfter?.test(output) !== true) return;
      interrupted = true;
      signal('SIGINT');
    };
    stdout.on('data', take);
    stderr.on('data', take);
    return new Promise((resolve, reject) => {
      const giveUp = (afterMs: number): void => {
        signal('SIGKILL');
        reject(new Error(`${host ?? 'here'}: ${command}: not done within ${afterMs} ms: ${output.slice(-2000)}`));
      };
      let timer = setTimeout(() => {
        if (interrupted) timer = setTimeout(giveUp, CLEAN_UP_MS, options.timeoutMs + CLEAN_UP_MS);
        else giveUp(options.timeoutMs);
      }, options.timeoutMs);
      child.on('error', reject);
      // A background process may keep the output open, and then 'close' never fires. After Ctrl-C we do wait for
      // 'close', because nsenter exits before the command does.
      const done = (code: number | null): void => {
        clearTimeout(timer);
        resolve({ code, output });
      };
      child.on('close', done);
      child.on('exit', (code) => void (interrupted || setTimeout(done, OUTPUT_MS, code)));
      stdout.on('data', () => void (options.leaveAfter?.test(output) && done(null)));
    });
  }

  /** Returns the words before a command that give it the network and the names of a host. */
  enter(host: string): readonly string[] {
    return ['nsenter', '--target', String(this.#inits.get(host)), '--net', '--mount'];
  }

  [Symbol.dispose](): void {
    for (const child of this.#processes) child.kill('SIGKILL'); // This also kills everything that ran on the host.
    nodeLogs.release(this.dir);
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 50, retryDelay: 100 });
  }

  /** Copies Node.js if `npm ci` put it into root's cache, which the services' own users cannot read. */
  #provideNode(): void {
    if (!process.execPath.startsWith(defaultCacheDir(process.env))) return;
    run('cp', '-a', dirname(dirname(process.execPath)), join(this.dir, 'node'));
    symlinkSync('../node/bin/node', join(this.dir, 'bin', 'node'));
    chmodSync(this.dir, 0o711);
    // This build looks for openssl.cnf in the cache, and does not start if it may not read there.
    this.#nodeEnv = { OPENSSL_CONF: join(this.dir, 'node', 'ssl', 'openssl.cnf') };
  }

  async #host(name: string, address: string, names: readonly string[], hub: number): Promise<void> {
    const mounts = OWN.map((path) => `mount --bind '${this.at(name, path)}' ${path}`);
    for (const path of OWN) mkdirSync(dirname(this.at(name, path)), { recursive: true });
    run('cp', '-a', '/etc', this.at(name, '/etc'));
    mkdirSync(this.at(name, HOME), { recursive: true });
    mkdirSync(this.at(name, '/var/cache'));
    writeFileSync(this.at(name, '/etc/hosts'), `127.0.0.1 localhost\n${names.join('\n')}\n`);
    const init = await this.#unshared(`${mounts.join(' && ')} && hostname ${name} && ip link set lo up`);
    this.#inits.set(name, init);
    writeFileSync(this.at(name, 'init'), String(init));
    const port = `to-${name}`;
    const inHub = (...args: string[]): void => run('nsenter', `--net=/proc/${hub}/ns/net`, 'ip', ...args);
    inHub('link', 'add', port, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', String(init));
    inHub('link', 'set', port, 'master', 'br0', 'up');
    const inHost = (...args: string[]): void => run('nsenter', ...this.#inside(name), 'ip', ...args);
    inHost('addr', 'add', `${address}/24`, 'dev', 'eth0');
    inHost('link', 'set', 'eth0', 'up');
  }

  #inside(host: string): readonly string[] {
    return ['--target', String(this.#inits.get(host)), '--net', '--mount', '--uts', '--pid'];
  }

  /** Creates namespaces, runs `setup` in them, and returns the pid of their first process as this machine sees it. */
  async #unshared(setup: string): Promise<number> {
    const own = ['--net', '--mount', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc'];
    // The first process stays a waiting shell, so that it reaps orphans.
    const child = spawn('unshare', [...own, 'sh', '-c', `${setup} && echo ready && sleep infinity & wait`], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#processes.push(child);
    let said = '';
    child.stdout.on('data', (chunk) => (said += chunk));
    child.stderr.on('data', (chunk) => (said += chunk));
    await eventually('a host', () => {
      if (child.exitCode !== null) throw new Error(`it ended: ${said}`);
      return said.includes('ready');
    });
    return Number(readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').trim());
  }
}

const run = (file: string, ...args: readonly string[]): void =>
  void execFileSync(file, args, { stdio: ['ignore', 'ignore', 'pipe'] });
