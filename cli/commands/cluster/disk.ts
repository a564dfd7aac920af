/** `phxsql disk`: shows what uses the nodes' disks, and frees space on them. */
import { parseTableName, type TableName } from '../../../backup/archive/table-names.ts';
import { PhxError, reasonOf } from '../../../base/errors.ts';
import { sizeText } from '../../../base/text/wording.ts';
import { diskTable, tablesText } from '../../../observe/status/disk-status.ts';
import { verdictOf } from '../../../observe/status/verdict.ts';
import type { DiskReport } from '../../../proto/binlogsvr-types.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { print, printJson, worded } from '../../output.ts';
import { whereFlag } from '../../program-flags.ts';
import type { Where } from '../../status-source.ts';
import { columns } from '../../status-text.ts';
import { isAtTerminal, isConfirmed } from '../node/long-statements.ts';

export type DiskOptions = Where & Readonly<{ json?: true; yes?: true }>;

const ASK_MS = 3_000;
/** Deleting large files can take minutes. */
const WORK_MS_MAX = 600_000;

const ownBytes = ({ disks }: DiskReport): number =>
  disks.flatMap(({ uses }) => uses).reduce((sum, { use, bytes }) => sum + (use === 'other' ? 0 : bytes), 0);

const keptLogText = (where: string): string =>
  `The log is kept as keep_gib and keep_hours say. \`phxsql config set log.keep_gib=SIZE${where}\` shortens it, ` +
  'but a standby cluster or a CDC client that is further behind and has no hold then loses its position.';

export async function showDisks(cluster: ClusterClient, flags: DiskOptions, free: boolean): Promise<number> {
  await using clients = await cluster.members(ASK_MS);
  const answers = await clients.each(async (client) => {
    // A node that is down must not get the long time limit.
    if (!(await client.status(clients.timeoutMs)).space) throw new Error('it is starting');
    const before = await client.disks({ free: false }, WORK_MS_MAX);
    const after = free ? await client.disks({ free }, WORK_MS_MAX) : before;
    return { ...after, ...(free ? { freedBytes: Math.max(0, ownBytes(before) - ownBytes(after)) } : {}) };
  });
  const nodes = answers.flatMap((each) => ('value' in each ? [{ id: each.node, ...each.value }] : []));
  const failed = answers.flatMap((each) => ('error' in each ? [{ id: each.node, error: each.error }] : []));
  const tables = nodes.find(({ largestTables }) => largestTables.length > 0)?.largestTables;
  const lines = [
    ...(free ? nodes.map(({ id, freedBytes = 0 }) => `Node ${id} has freed ${sizeText(freedBytes)}.`) : []),
    ...(free ? [keptLogText(whereFlag(flags))] : []),
    ...columns(diskTable(nodes)),
    ...(tables === undefined ? [] : [tablesText(tables)]),
    ...failed.map(({ id, error }) => `Node ${id} gave no result: ${worded(error)}.`),
  ];
  await (flags.json ? printJson({ nodes: [...nodes, ...failed] }) : print(lines));
  return failed.length === 0 ? 0 : 1;
}

export async function dropTables(
  cluster: ClusterClient,
  names: readonly string[],
  flags: DiskOptions,
  verb: 'drop' | 'truncate',
): Promise<number> {
  const tables = names.map(oneTable);
  const loss = `All nodes will lose all rows of ${names.join(', ')}.`;
  if (!flags.yes && !(isAtTerminal() && (await isConfirmed(`${loss} Go on?`)))) {
    throw new PhxError('CANCELLED', 'Nothing was changed.', { hint: `Add --yes to confirm. ${loss}` });
  }
  const { node, status } = await cluster.master(ASK_MS, (polled) => {
    const { text, next } = verdictOf(polled.status, whereFlag(flags));
    return new PhxError('NO_MASTER', text, { hint: next });
  });
  // This is no proposal, because a repeated call would also delete the rows that clients have written since the first.
  await using client = cluster.node(node);
  const done = verb === 'drop' ? 'dropped' : 'truncated';
  await client.dropTables({ tables, truncate: verb === 'truncate' }, WORK_MS_MAX).catch((error: unknown) => {
    const reason = reasonOf(error).replace(`dropTables at ${client.address}: `, '');
    if (error instanceof PhxError && error.code === 'MEMBER_REFUSED')
      throw new PhxError(error.code, `Nothing was ${done}. ${reason}`);
    throw new PhxError('UNAVAILABLE', `It is not known which tables were ${done}: ${reason}`, {
      hint: 'Look at the tables before you repeat the command, because clients may have written new rows.',
    });
  });
  await print(names.map((name) => `${name} was ${done}.`));
  if (status.writesRefused) await print(`\`phxsql status${whereFlag(flags)}\` shows whether writes have resumed.`);
  return 0;
}

function oneTable(text: string): TableName {
  try {
    const name = parseTableName(text);
    if (name.schema !== '*' && name.table !== '*') return name;
  } catch {
    // That error's hint is about searches, which take wildcards.
  }
  throw new PhxError('CONFIG_INVALID', `'${text}' does not name one table.`, {
    hint: "Write it as shop.orders, or as 'shop.`a.b`' if a name contains a dot.",
  });
}
