// Describes the nodes' disks, and the refusal of writes while they are nearly full.

import type { NodeId } from '../../base/brands.ts';
import { type DiskUse, isLow, reserveBytes, resumeBytes } from '../../base/disk-budget.ts';
import { nodeList, sizeText } from '../../base/text/wording.ts';
import type { DiskStatus, TableSize } from '../../proto/binlogsvr-types.ts';
import type { Reply } from './reply.ts';

export type SpaceStatus = Readonly<{
  /** It is present while the master refuses writes, because disks are nearly full. Reads still work. */
  writesRefused?: Readonly<{
    /** The nodes whose disks are the reason. */
    nodes: readonly number[];
  }>;
  /** The largest tables. It is present only while a disk is low on space. */
  largestTables?: readonly TableSize[];
}>;

type Advice = Readonly<{ what: string; next: string }>;
type NodeDisks = Readonly<{ id: number; disks?: readonly DiskStatus[] }>;

const USE_NAMES: Readonly<Record<DiskUse, string>> = {
  data: 'data',
  log: 'log',
  binlogs: 'binlogs',
  relay_logs: 'relay logs',
  redo_and_undo: 'redo and undo',
  temporary: 'temporary files',
  log_files: 'log files',
  set_aside: 'set-aside data',
  ballast: 'ballast',
  other: 'other files',
};

export function spaceStatusOf(replies: ReadonlyMap<NodeId, Reply>, master: number | null): SpaceStatus {
  const all = [...replies.values()].flatMap((reply) => ('status' in reply ? [reply.status] : []));
  const ofMaster = all.find(({ view }) => view.node === master);
  const nodes = ofMaster?.view.agent?.refusesWrites ? ofMaster.view.fullDisks : [];
  const isShort = nodes.length > 0 || all.some(({ space }) => space?.disks.some(isLow));
  const largestTables = [ofMaster, ...all].map((each) => each?.space?.largestTables).find((list) => list?.length);
  return {
    ...(nodes.length > 0 ? { writesRefused: { nodes } } : {}),
    ...(isShort && largestTables ? { largestTables } : {}),
  };
}

/** `data 1.2 GiB, log 300.0 MiB`. It leaves out what takes less than a MiB. */
export const usesText = ({ uses }: DiskStatus, most = uses.length): string =>
  uses
    .filter(({ bytes }) => bytes >= 2 ** 20)
    .slice(0, most)
    .map(({ use, bytes }) => `${USE_NAMES[use] ?? use} ${sizeText(bytes)}`)
    .join(', ');

export const freeText = ({ freeBytes, sizeBytes }: DiskStatus): string =>
  `${sizeText(freeBytes)} of ${sizeText(sizeBytes)}`;

/** Returns a table with its titles first, or nothing if no node reports its disks. `most` limits the uses in a row. */
export function diskTable(nodes: readonly NodeDisks[], most?: number): readonly (readonly string[])[] {
  const rows = nodes.flatMap(({ id, disks = [] }) =>
    disks.map((disk, i) => [`node ${id}${i === 0 ? '' : `, ${disk.path}`}`, freeText(disk), usesText(disk, most)]),
  );
  return rows.length === 0 ? [] : [['disk', 'free', 'used by'], ...rows];
}

export const tablesText = (tables: readonly TableSize[]): string =>
  `The largest tables: ${tables.map(({ name, bytes }) => `${name} (${sizeText(bytes)})`).join(', ')}.`;

export const tooLittleSpace = (nodes: readonly number[]): string =>
  `${nodeList(nodes)} ${nodes.length === 1 ? 'has' : 'have'} too little disk space`;

export function refusalAdvice(
  status: SpaceStatus & Readonly<{ nodes: readonly NodeDisks[] }>,
  where: string,
): Advice | null {
  const full = status.writesRefused?.nodes;
  if (full === undefined) return null;
  const needs = status.nodes.flatMap(({ id, disks = [] }) =>
    full.includes(id) ? disks.flatMap((disk) => needText(id, disk)) : [],
  );
  return {
    what: `writes are refused, because ${tooLittleSpace(full)}`,
    next: [
      'Reads work, and writes resume by themselves when the master and a majority of the voters have room.',
      ...needs,
      `Run \`phxsql disk free${where}\`, or add space. Only as a last resort, give up a table that is large enough, with`,
      `\`phxsql disk drop SCHEMA.TABLE${where}\` or \`phxsql disk truncate SCHEMA.TABLE${where}\`.`,
    ].join(' '),
  };
}

/** Says how much a disk lacks. If files that the node does not need would cover that, nobody should drop a table. */
function needText(node: number, disk: DiskStatus): readonly string[] {
  const lacking = resumeBytes(disk) - disk.freeBytes;
  if (disk.isTemporary || lacking <= 0) return [];
  const spare = disk.uses.filter(({ use }) => use === 'other' || use === 'set_aside');
  const isEnough = spare.reduce((sum, { bytes }) => sum + bytes, 0) >= lacking;
  const first = isEnough
    ? `, so first see what you can move to another disk (${usesText({ ...disk, uses: spare })})`
    : '';
  return [`Node ${node} lacks ${sizeText(lacking)} under ${disk.path}${first}.`];
}

export function lowDiskAdvice({ disks = [] }: NodeDisks, where: string): readonly Advice[] {
  return disks.filter(isLow).map((disk) => ({
    what: `has only ${freeText(disk)} free under ${disk.path}`,
    next: disk.isTemporary
      ? 'That is its tmpdir, so large sorts and transactions may fail. Free some space there.'
      : `The disk counts as full below ${sizeText(reserveBytes(disk))}, and then until ${sizeText(resumeBytes(disk))} are free. Free or add some space. \`phxsql disk show${where}\` says what uses it, and its "other files" are not PhxSQL's.`,
  }));
}
