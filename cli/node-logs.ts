import type { NodeId } from '../base/brands.ts';
import { PhxError } from '../base/errors.ts';
import { type LogPage, readLogs } from '../observe/log-reader.ts';
import type { NodeClients } from '../observe/status/node-clients.ts';
import type { StatusSource } from '../observe/status/status-collector.ts';
import type { LogsRequest } from '../proto/binlogsvr-types.ts';

const ASK_MS = 3_000;

/** Reads a node's logs from its directory if that is on this machine, so that it need not run. Otherwise asks it. */
export async function logsOf(
  source: StatusSource,
  clients: NodeClients,
  node: NodeId,
  request: LogsRequest,
): Promise<LogPage> {
  const dir = source.nodeDirs.get(node);
  if (dir !== undefined) return readLogs(dir, request);
  const client = clients.get(node);
  if (client === undefined) throw new PhxError('CONFIG_INVALID', `node ${node} is not a member of the cluster`);
  return JSON.parse((await client.logs(request, ASK_MS)).pageJson) as LogPage;
}
