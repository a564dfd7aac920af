/** Notices a cluster whose mysqlds all abort at startup, which some settings cause although they pass validation. */
import { existsSync, readFileSync } from 'node:fs';
import { readSettingsRecord } from '../../config/mysqld/last-good.ts';
import { nodePaths } from '../../mysqld/host/files/node-paths.ts';
import { complaintIn } from '../../mysqld/host/offline/mysqld-complaint.ts';
import { type Cluster, nodeDirOf } from './cluster-dir.ts';

/** mysqld's "Aborting". */
const ABORTED = '[MY-010119]';

/**
 * Returns a function that gives mysqld's reason once every node's mysqld has aborted twice, and null until then. A node
 * that has served before recovers by itself with its last good settings, so a cluster with one is not watched.
 */
export function watchFirstStart(dir: string, { nodes }: Cluster): () => string | null {
  const nodeDirs = nodes.map(({ id }) => nodeDirOf(dir, id));
  if (nodeDirs.some((nodeDir) => readSettingsRecord(nodeDir).good !== null)) return () => null;
  const logs = (): string[] =>
    nodeDirs
      .map((nodeDir) => nodePaths(nodeDir).errorLog)
      .map((log) => (existsSync(log) ? readFileSync(log, 'utf8') : ''));
  const before = logs().map((log) => log.length);
  return () => {
    const attempts = logs().map((log, i) => log.slice(before[i]).split(ABORTED));
    return attempts.every(({ length }) => length > 2) ? complaintIn(attempts[0]?.[0] ?? '') : null;
  };
}
