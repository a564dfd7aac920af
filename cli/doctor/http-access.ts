// The check of `phxsql doctor` for an HTTP port that shows the cluster's details to everybody on the network.
import { request as plainRequest } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { isLoopback, type NodeAddress } from '../../base/topology.ts';
import { readNodeConfig } from '../../node/config/config.ts';
import { absoluteDir, configFileOf } from '../local/cluster-dir.ts';
import type { Where } from '../status-source.ts';
import { type Finding, ok, warning } from './finding.ts';

const REQUEST_MS = 3_000;

type Node = Pick<NodeAddress, 'id' | 'host' | 'http'>;

/** Asks the running nodes, because the configurations of other hosts cannot be read from here. */
export async function judgeHttpAccess(nodes: readonly Node[], where: Where): Promise<readonly Finding[]> {
  const exposed = nodes.filter((node) => !isLoopback(node.host) || !isLoopback(listenAddress(node, where)));
  return (await Promise.all(exposed.map(judgeNode))).flat();
}

function listenAddress({ id, host }: Node, { config, dir }: Where): string {
  try {
    const { node, listen } = readNodeConfig(config ?? configFileOf(absoluteDir(dir), id));
    return node === id ? listen : host;
  } catch {
    return host; // The node's configuration is on another machine, or has a fault that `config check` reports.
  }
}

async function judgeNode(node: Node): Promise<readonly Finding[]> {
  const code = (await statusCode(node, plainRequest)) ?? (await statusCode(node, tlsRequest));
  if (code === 401 || code === 403) return [ok('http', node.id, 'requires a token for its status page')];
  if (code !== 200) return []; // The check of the ports reports one that does not answer.
  const what =
    `shows its status page, /status and /events to everybody who can reach port ${node.http}; ` +
    'they contain table names, account names and client addresses';
  const remedy =
    'Create a token with `(umask 077; openssl rand -hex 32 > http-read.token)` beside node.toml, as the user that runs ' +
    'the node. Set read_token_file = "http-read.token" under [http], and restart the node. Health checks and /metrics stay open.';
  return [warning('http', node.id, what, remedy)];
}

/** The request carries no secret and only its status code is used, so the certificate need not be checked. */
function statusCode({ host, http: port }: Node, request: typeof tlsRequest): Promise<number | null> {
  const options = { host, port, method: 'HEAD', path: '/history', agent: false, rejectUnauthorized: false };
  return new Promise((resolve) => {
    request({ ...options, signal: AbortSignal.timeout(REQUEST_MS) }, (response) => {
      response.resume();
      resolve(response.statusCode ?? null);
    })
      .on('error', () => resolve(null))
      .end();
  });
}
