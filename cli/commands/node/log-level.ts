import type { LogLevel } from '../../../observe/log-level.ts';
import type { ClusterClient } from '../../cluster-client.ts';
import { print, printJson, say, worded } from '../../output.ts';
import { requireNode, type Where } from '../../status-source.ts';

export type LogLevelOptions = Where & Readonly<{ json?: true; node?: number; process?: string }>;

const ASK_MS = 3_000;
const PROCESS_WITH_LEVEL = /^(binlogsvr|agent|proxy|monitor|archiver|supervisor)$/;

/** `phxsql log level` changes how much running nodes log. It exits with 1 if a node could not be reached. */
export async function setLogLevel(cluster: ClusterClient, level: LogLevel, flags: LogLevelOptions): Promise<number> {
  await using clients = await cluster.members(ASK_MS);
  if (flags.node !== undefined) requireNode(clients.nodes, flags.node);
  if (flags.process && !PROCESS_WITH_LEVEL.test(flags.process)) {
    say(`warning: no log level changes, because ${flags.process} is not one of the processes that --help lists.`);
  }
  const answers = await clients.each(async (client, node) => {
    if (flags.node !== undefined && node.id !== flags.node) return false;
    await client.logLevel({ level, process: flags.process ?? '' }, clients.timeoutMs);
    return true;
  });
  const whose = flags.process ?? 'all processes';
  const told = answers
    .filter((answer) => 'error' in answer || answer.value)
    .map((answer) => ({ node: answer.node, ...('error' in answer ? { error: answer.error } : { level }) }));
  if (flags.json) await printJson(told);
  for (const { node, ...answer } of flags.json ? [] : told) {
    await print(`node ${node}: ${'error' in answer ? worded(answer.error) : `${whose} log ${level}`}`);
  }
  return told.some((answer) => 'error' in answer) ? 1 : 0;
}
