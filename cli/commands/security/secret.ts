import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { delay } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { writeAtomically } from '../../../base/system/durable-file.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { AdminConnection } from '../../../mysqld/host/connections/admin-connection.ts';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { readNodeConfig } from '../../../node/config/config.ts';
import { parseSecret, readSecret } from '../../../node/config/secret-file.ts';
import { ENTRY } from '../../../node/entry.ts';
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

// `phxsql secret rotate`: replaces the secret of a running cluster.

export type SecretOptions = Readonly<{ json?: true; dir: string; timeout: number }>;

const POLL_MS = 500;
const STATUS_MS_MAX = 5000;
/** How long each MySQL may take to execute the master's changes to the accounts. */
const EXECUTED_MS_MAX = 60_000;

/**
 * `phxsql secret rotate`. At each step, the nodes that have been restarted and those that have not accept each other.
 *
 *    old ──► old, new ──restart──► new, old ──restart, accounts altered──► new ──restart──► done
 *
 * DIR/cluster.secret.next holds the new secret until the end, so an interrupted rotation resumes with the same one.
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
  // If an earlier run got past this step, some nodes already use the new secret, and all of them accept it.
  if (clusterSecret !== next)
    step([...old, next], 'Step 1 of 3: restarting each node so that it also accepts the new secret.');
  if (old.length > 0) step([next, ...old], 'Step 2 of 3: restarting each node so that it uses the new secret.');
  for (const node of cluster.nodes) if (!witness.has(node)) await waitForPassword(dir, node.id, next);
  step([next], 'Step 3 of 3: restarting each node so that it refuses the old secret.');
  rmSync(nextFile);
  await report(
    json,
    { file },
    'The secret was replaced. Replicas and CDC clients on the dump port need the new password of phxsql_repl, which `phxsql account replica show` prints. A standby cluster needs `phxsql follow`, and a way back needs `phxsql way-back resume`.',
  );
}

async function requireHealthy(dir: string): Promise<void> {
  const collector = new StatusCollector(statusSourceOf(dir, existingCluster(dir)), systemClock);
  const status = await collector.collect(STATUS_MS_MAX);
  await collector.close();
  if (status.voters.total < 3) {
    throw new PhxError('MEMBER_REFUSED', 'replace the secret: the nodes restart in turn, which needs three voters', {
      hint: 'Add nodes with `phxsql member add` first.',
    });
  }
  if (isReady(status)) return;
  throw new PhxError('UNAVAILABLE', `replace the secret: not all nodes are healthy: ${statusLine(status)}`, {
    hint: 'A node that is down would miss the new secret. Bring all nodes back first.',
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
      hint: 'Check `phxsql status`, then run `phxsql secret rotate` again. It resumes the rotation.',
    },
  );
}

/** Waits until the agent's account in the node's MySQL has the password that follows from `secret`. */
async function waitForPassword(dir: string, node: number, secret: string): Promise<void> {
  const { socket } = nodePaths(nodeDirOf(dir, node));
  const login = {
    socket: socketOf(dir, node, socket),
    user: INTERNAL_ACCOUNTS.agent,
    password: internalPassword(secret, 'agent'),
  };
  const end = systemClock.now() + EXECUTED_MS_MAX;
  for (;;) {
    const connection = new AdminConnection(login, systemClock);
    try {
      await connection.connect();
      return;
    } catch (error) {
      if (systemClock.now() >= end) {
        throw new PhxError(
          'TIMEOUT',
          `replace the secret: node ${node} does not accept the new password: ${reasonOf(error)}`,
          {
            hint: 'Check `phxsql status`, then run `phxsql secret rotate` again. It resumes the rotation.',
          },
        );
      }
      await delay(systemClock, POLL_MS);
    } finally {
      connection.destroy();
    }
  }
}

/** Reads the socket from the node's my.cnf, because a path that is too long is replaced there. */
function socketOf(dir: string, node: number, usual: string): string {
  const cnf = nodePaths(nodeDirOf(dir, node)).myCnf;
  const [, named] = /^socket=(.*)$/m.exec(existsSync(cnf) ? readFileSync(cnf, 'utf8') : '') ?? [];
  return named?.replace(/^"|"$/g, '') ?? usual;
}
