import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { INTERNAL_ACCOUNTS, internalPassword } from '../../../base/accounts.ts';
import { delay } from '../../../base/async.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { writeAtomically } from '../../../base/system/durable-file.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { readNodeConfig } from '../../../config/config.ts';
import { parseSecret, readSecret } from '../../../config/secret-file.ts';
import { AdminConnection } from '../../../mysqld/host/connections/admin-connection.ts';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { absoluteDir, configFileOf, existingCluster, nodeDirOf, secretFileOf } from '../../local/cluster-dir.ts';
import { report, say } from '../../output.ts';
import { isReady, statusLine } from '../../status-text.ts';
import { restartNodes } from '../node/node-restart.ts';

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
export async function rotateSecret(
  client: ClusterClient,
  { dir: where, timeout, json }: SecretOptions,
): Promise<number> {
  const dir = absoluteDir(where);
  const cluster = existingCluster(dir);
  const file = secretFileOf(dir);
  const nextFile = `${file}.next`;
  const witness = new Set(
    cluster.nodes.filter(({ id }) => readNodeConfig(configFileOf(dir, id)).join?.kind === 'witness'),
  );
  await requireHealthy(client, existsSync(nextFile) ? timeout * 1000 : 0);
  if (!existsSync(nextFile)) writeAtomically(nextFile, `${randomBytes(32).toString('hex')}\n`, 'durable');
  const next = readSecret(nextFile).trim();
  const { clusterSecret, otherSecrets = [] } = parseSecret(readSecret(file), file);
  const old = [clusterSecret, ...otherSecrets].filter((secret) => secret !== next);
  const step = async (lines: readonly string[], what: string): Promise<void> => {
    client.signal.throwIfAborted();
    say(what);
    writeAtomically(file, `${lines.join('\n')}\n`, 'durable');
    client.reopen();
    await restartNodes(client, undefined, { all: true, dir, timeout }).catch((error: unknown) => {
      if (!(error instanceof PhxError)) throw error;
      throw new PhxError(error.code, `replace the secret: the nodes were not all restarted: ${error.message}`, {
        hint: 'Check `phxsql status`, then run `phxsql secret rotate` again. It resumes the rotation.',
      });
    });
  };
  // If an earlier run got past this step, some nodes already use the new secret, and all of them accept it.
  if (clusterSecret !== next)
    await step([...old, next], 'Step 1 of 3: restarting each node so that it also accepts the new secret.');
  if (old.length > 0) await step([next, ...old], 'Step 2 of 3: restarting each node so that it uses the new secret.');
  for (const node of cluster.nodes)
    if (!witness.has(node)) await client.unlessInterrupted(() => waitForPassword(dir, node.id, next));
  await step([next], 'Step 3 of 3: restarting each node so that it refuses the old secret.');
  rmSync(nextFile);
  await report(
    json,
    { file },
    'The secret was replaced. Replicas and CDC clients on the dump port need the new password of phxsql_repl, which `phxsql account replica show` prints. A standby cluster needs `phxsql follow`, and a way back needs `phxsql way-back resume`.',
  );
  return 0;
}

/** It waits up to `waitMs` for a node that an interrupted rotation has left restarting. */
async function requireHealthy(client: ClusterClient, waitMs: number): Promise<void> {
  const status = await client.until(() => client.status(STATUS_MS_MAX), isReady, waitMs, POLL_MS);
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
