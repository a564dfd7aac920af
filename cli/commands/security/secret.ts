import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { AdminConnection } from '../../../agent/host/admin-connection.ts';
import { nodePaths } from '../../../agent/host/node-paths.ts';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { delay } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { readNodeConfig } from '../../../node/config/config.ts';
import { parseSecret, readSecret } from '../../../node/config/secret-file.ts';
import { ENTRY } from '../../../node/entry.ts';
import { writeAtomically } from '../../../node/files.ts';
import { StatusCollector } from '../../../node/status/status-collector.ts';
import {
  absoluteDir,
  configFileOf,
  existingCluster,
  nodeDirOf,
  secretFileOf,
  statusSourceOf,
} from '../../local/cluster-dir.ts';
import { report, say } from '../../output.ts';
import { isReady, statusLine } from '../../status-text.ts';

export type SecretOptions = Readonly<{ json?: true; dir: string; timeout: number }>;

const LOOK_MS = 500;
const LOOK_MS_MAX = 5000;
/** Until every MySQL has executed what the master said about the accounts. */
const EXECUTED_MS_MAX = 60_000;

/**
 * `phxsql secret rotate`: what a node that was restarted says is accepted by those that were not yet, at each step.
 *
 *    old ──► old, new ──restart──► new, old ──restart, accounts altered──► new ──restart──► done
 *
 * DIR/cluster.secret.next holds the new one until then: given again, the command goes on with it, from its first step.
 */
export async function rotateSecret({ dir: where, timeout, json }: SecretOptions): Promise<void> {
  const dir = absoluteDir(where);
  const cluster = existingCluster(dir);
  const file = secretFileOf(dir);
  const nextFile = `${file}.next`;
  const witness = new Set(
    cluster.nodes.filter(({ id }) => readNodeConfig(configFileOf(dir, id)).join?.kind === 'witness'),
  );
  await requireHealthy(dir);
  if (!existsSync(nextFile)) writeAtomically(nextFile, `${randomBytes(32).toString('hex')}\n`, 'durable');
  const next = readSecret(nextFile).trim();
  const { clusterSecret, otherSecrets = [] } = parseSecret(readSecret(file), file);
  const old = [clusterSecret, ...otherSecrets].filter((secret) => secret !== next);
  const step = (lines: readonly string[], what: string): void => {
    say(what);
    writeAtomically(file, `${lines.join('\n')}\n`, 'durable');
    restartAll(dir, timeout);
  };
  // Broken off behind this step, some present the new secret already: all accept it.
  if (clusterSecret !== next) step([...old, next], 'every node is to accept the new secret');
  if (old.length > 0) step([next, ...old], 'every node is to use the new secret');
  for (const node of cluster.nodes) if (!witness.has(node)) await hasPassword(dir, node.id, next);
  step([next], 'the old secret is to be accepted no more');
  rmSync(nextFile);
  await report(
    json,
    { file },
    'the secret was replaced; replicas and CDC clients at the dump port need the new password of phxsql_repl (phxsql account replica show)',
  );
}

async function requireHealthy(dir: string): Promise<void> {
  const collector = new StatusCollector(statusSourceOf(dir, existingCluster(dir)), systemClock);
  const status = await collector.collect(LOOK_MS_MAX);
  await collector.close();
  if (isReady(status)) return;
  throw new PhxError('UNAVAILABLE', `replace the secret: not all nodes are well: ${statusLine(status)}`, {
    hint: 'a node that is away would not hear of it',
  });
}

function restartAll(dir: string, timeout: number): void {
  const args = [ENTRY, 'node', 'restart', '--all', '--dir', dir, '--timeout', String(timeout)];
  const { status, error } = spawnSync(process.execPath, args, { stdio: 'inherit' });
  if (status === 0) return;
  throw new PhxError(
    'UNAVAILABLE',
    `replace the secret: the nodes were not all restarted${error ? `: ${error.message}` : ''}`,
    {
      hint: 'phxsql status; then phxsql secret rotate again, which goes on',
    },
  );
}

/** Its MySQL has executed what the master said: the agent's account has the password of `secret`. */
async function hasPassword(dir: string, node: number, secret: string): Promise<void> {
  const { socket } = nodePaths(nodeDirOf(dir, node));
  const login = {
    socket: socketOf(dir, node, socket),
    user: INTERNAL_ACCOUNTS.agent,
    password: internalPassword(secret, 'agent'),
  };
  const end = systemClock.now() + EXECUTED_MS_MAX;
  for (;;) {
    const lane = new AdminConnection(login, systemClock);
    try {
      await lane.connect();
      return;
    } catch (error) {
      if (systemClock.now() >= end) {
        throw new PhxError(
          'TIMEOUT',
          `replace the secret: node ${node} does not take the new password: ${reasonOf(error)}`,
          {
            hint: 'phxsql status; then phxsql secret rotate again, which goes on',
          },
        );
      }
      await delay(systemClock, LOOK_MS);
    } finally {
      lane.destroy();
    }
  }
}

/** As its my.cnf says: a long path is shortened there. */
function socketOf(dir: string, node: number, usual: string): string {
  const cnf = nodePaths(nodeDirOf(dir, node)).myCnf;
  const [, named] = /^socket=(.*)$/m.exec(existsSync(cnf) ? readFileSync(cnf, 'utf8') : '') ?? [];
  return named?.replace(/^"|"$/g, '') ?? usual;
}
