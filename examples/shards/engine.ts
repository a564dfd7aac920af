// Downloads and runs Apache ShardingSphere-Proxy.

import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { dyingWithUs, runCommand } from '../../base/system/run-command.ts';
import { defaultCacheDir } from '../../config/install/cache-dir.ts';
import { until } from './poll.ts';
import { type Login, sql } from './sql.ts';

const POM = join(import.meta.dirname, 'pom.xml');
const DOWNLOAD_MS_MAX = 900_000;
const START_MS_MAX = 120_000;
/** These make a small JVM that starts quickly. A benchmark leaves them out. */
const QUICK_START: readonly string[] = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];

/** Returns the folder with the engine's jars. Maven fills it the first time. */
export async function installEngine(): Promise<string> {
  const digest = createHash('sha256').update(readFileSync(POM)).digest('hex').slice(0, 12);
  const dir = join(defaultCacheDir(process.env), `shardingsphere-${digest}`);
  const complete = join(dir, 'complete');
  if (existsSync(complete)) return dir;
  console.error(`Downloading ShardingSphere-Proxy with Maven into ${dir}.`);
  const command = ['mvn', '-B', '-q', '-f', POM, 'dependency:copy-dependencies', `-DoutputDirectory=${dir}`];
  const { code, stdout } = await runCommand(command, { timeoutMs: DOWNLOAD_MS_MAX }).catch((error: Error) => {
    throw new Error(`${error.message}\nThe example needs Java 25 and Maven 3.10.`);
  });
  if (code !== 0) throw new Error(`Maven could not download the engine:\n${stdout}`);
  writeFileSync(complete, '');
  return dir;
}

/** Puts the engine's main class, and the socket factory that `phxsql shards config` has written, into `conf`. */
async function compile(jars: string, conf: string): Promise<void> {
  const sources = [join(import.meta.dirname, 'LoopbackProxy.java'), join(conf, 'PhxsqlAnyNode.java')];
  const flags = [...QUICK_START.map((flag) => `-J${flag}`), '-proc:none', '-cp', `${jars}/*`, '-d', conf];
  const { code, stderr } = await runCommand(['javac', ...flags, ...sources], { timeoutMs: START_MS_MAX });
  if (code !== 0) throw new Error(`javac failed:\n${stderr}`);
}

export type Engine = Readonly<{ pid: number; login: Login; kill: () => Promise<void> }>;

/** Starts the engine with the configuration in `home`/conf. It keeps its log of XA decisions in `home`/logs. */
export async function startEngine(jars: string, home: string, login: Login, optimise = false): Promise<Engine> {
  const conf = join(home, 'conf');
  await compile(jars, conf);
  const logFile = join(home, 'engine.log');
  const log = openSync(logFile, 'a', 0o600);
  const main = ['LoopbackProxy', String(login.port), conf];
  const java = ['java', ...(optimise ? [] : QUICK_START), '-Xmx1g', '-cp', `${conf}:${jars}/*`, ...main];
  const [file = '', ...args] = dyingWithUs(java);
  const child = spawn(file, args, { cwd: home, stdio: ['ignore', log, log] });
  closeSync(log);
  const exit = once(child, 'exit');
  const hasEnded = (): boolean => child.exitCode !== null || child.signalCode !== null;
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL');
    await exit;
  };
  try {
    await until(
      'the engine answers',
      START_MS_MAX,
      async () => hasEnded() || (await sql(login, 'SELECT 1')).length > 0,
    );
    if (hasEnded()) throw new Error(`The engine ended while it started. Read ${logFile}.`);
  } catch (error) {
    await kill();
    throw error;
  }
  return { pid: child.pid ?? 0, login, kill };
}
