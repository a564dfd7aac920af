// Reads and replaces the server_uuid in auto.cnf.

import { ruleHolds } from '../../../base/rules.ts';
import { readIfThere, writeDurably } from '../../../base/system/durable-file.ts';

const OWNER = /^# This server_uuid belongs to node (\d+)\.$/m;
const UUID = /^\s*server[-_]uuid\s*=\s*([0-9a-f-]{36})\s*$/im;

export async function readServerUuid(autoCnf: string): Promise<string | undefined> {
  return UUID.exec((await readIfThere(autoCnf)) ?? '')?.[1]?.toLowerCase();
}

/** Whether an agent has prepared a start of mysqld with this server_uuid. */
export async function isServerUuidClaimed(autoCnf: string): Promise<boolean> {
  return OWNER.test((await readIfThere(autoCnf)) ?? '');
}

export function writeServerUuid(autoCnf: string, uuid: string, owner?: number): Promise<void> {
  const comment = owner === undefined ? '' : `# This server_uuid belongs to node ${owner}.\n`;
  return writeDurably(autoCnf, `${comment}[auto]\nserver-uuid=${uuid}\n`, 0o640);
}

/**
 * Notes in auto.cnf which node it belongs to, and replaces one that was copied from another node. Two servers with one
 * server_uuid can give a number two contents. Only a binlog shows that (docs/SCHEDULES.md 10), and an unsynced master
 * may lose the end of its binlog.
 */
export async function claimServerUuid(autoCnf: string, node: number, freshUuid: () => string): Promise<void> {
  const text = (await readIfThere(autoCnf)) ?? '';
  const owner = OWNER.exec(text)?.[1];
  if (owner === String(node)) return;
  const isCopied = owner !== undefined && ruleHolds('copied-uuid-is-replaced');
  const kept = isCopied ? undefined : UUID.exec(text)?.[1];
  await writeServerUuid(autoCnf, kept ?? freshUuid(), node);
}
