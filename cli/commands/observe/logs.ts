import { delay } from '../../../base/async.ts';
import type { NodeId } from '../../../base/brands.ts';
import { reasonOf } from '../../../base/errors.ts';
import { oneLine } from '../../../base/text/one-line.ts';
import type { LogLine } from '../../../observe/log-reader.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { factText } from '../../event-text.ts';
import { exitWithReader } from '../../exit.ts';
import { logsOf } from '../../node-logs.ts';
import { print, say } from '../../output.ts';
import { requireNode, type Where } from '../../status-source.ts';

export type LogsOptions = Where &
  Readonly<{ json?: true; follow?: true; node?: number; process?: string; lines: number }>;

type NodeLine = LogLine & Readonly<{ node: number }>;

const ASK_MS = 3_000;
const FOLLOW_MS = 500;

/** `phxsql logs`: exits with 1 if the logs of a node could not be read. */
export async function showLogs(cluster: ClusterClient, flags: LogsOptions): Promise<number> {
  const { source } = cluster;
  await using clients = await cluster.members(ASK_MS);
  const nodes = flags.node === undefined ? clients.nodes : [requireNode(clients.nodes, flags.node)];
  const cursors = new Map<NodeId, string>();
  const failed = new Set<NodeId>();
  const read = async (node: NodeId): Promise<readonly NodeLine[]> => {
    try {
      const request = { lines: flags.lines, process: flags.process ?? '', cursor: cursors.get(node) ?? '' };
      const { lines, cursor } = await logsOf(source, clients, node, request);
      cursors.set(node, cursor);
      failed.delete(node);
      return lines.map((line) => ({ ...line, node }));
    } catch (error) {
      if (!failed.has(node)) {
        say(oneLine(`Cannot read the logs of node ${node}: ${reasonOf(error)}`));
        say('Run this command on its host, as the user that runs the node.');
      }
      failed.add(node);
      return [];
    }
  };
  const readAll = async (): Promise<readonly NodeLine[]> =>
    (await Promise.all(nodes.map(({ id }) => read(id)))).flat().sort((a, b) => a.at - b.at);
  const show = async (lines: readonly NodeLine[]): Promise<void> => {
    if (lines.length > 0) await print(lines.map(flags.json ? lineJson : lineText).join('\n'));
  };
  exitWithReader();
  const first = await readAll();
  await show(first.slice(Math.max(0, first.length - flags.lines)));
  while (flags.follow) {
    await delay(cluster.clock, FOLLOW_MS);
    await show(await readAll());
  }
  return failed.size === 0 ? 0 : 1;
}

/** Our own processes log JSON. Anything else, such as mysqld's lines, becomes the message. */
function fieldsOf({ text }: LogLine): Readonly<Record<string, unknown>> {
  try {
    if (text.startsWith('{"level":')) return JSON.parse(text) as Record<string, unknown>;
  } catch {
    // A full disk tore the line.
  }
  return { msg: text };
}

function lineJson(line: NodeLine): string {
  const fields = fieldsOf(line);
  return JSON.stringify({ time: new Date(line.at).toISOString(), node: line.node, component: line.process, ...fields });
}

export function lineText(line: NodeLine): string {
  const { level, time: _time, node: _node, component: _component, pid: _pid, msg, ...rest } = fieldsOf(line);
  const time = new Date(line.at).toISOString().replace('T', ' ');
  const message = String(msg).replace(/^\d{4}-\d\d-\d\dT\S+ /, '');
  const facts = Object.entries(rest).map(([key, value]) => `${key}=${factText(value)}`);
  const words = [...(level === undefined ? [] : [String(level)]), message, ...facts].join(' ');
  return `${time}  node ${line.node}  ${line.process.padEnd(10)}  ${oneLine(words.replaceAll('\t', ' '))}`;
}
