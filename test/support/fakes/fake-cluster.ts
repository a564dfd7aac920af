// A client for commands whose nodes are functions, and whose time passes as fast as it is waited for.

import { nodeId } from '../../../base/brands.ts';
import { ClusterClient, type NodeClient } from '../../../cli/cluster-client.ts';
import { planCluster } from '../../../cli/local/cluster-dir.ts';
import type { Reply } from '../../../observe/status/reply.ts';
import { type Collected, StatusCollector, type StatusSource } from '../../../observe/status/status-collector.ts';
import { FastClock } from './fast-clock.ts';
import { nodes } from './status-replies.ts';

const ADDRESSES = planCluster(5, 0).nodes;
const SOURCE: StatusSource = {
  cluster: 'c',
  nodes,
  security: { clusterSecret: 's'.repeat(32), tls: null },
  nodeDirs: new Map(),
  patienceMs: 15_000,
};

/** `repliesAt` gives the status of nodes 1, 2, 3 and so on at a time in milliseconds, and `callsOf` a node's other answers. */
export function fakeCluster(
  repliesAt: (ms: number) => readonly Reply[],
  callsOf: (node: number) => Partial<NodeClient> = () => ({}),
  signal?: AbortSignal,
  source: Partial<StatusSource> = {},
): ClusterClient {
  const clock = new FastClock();
  class Collector extends StatusCollector {
    override async ask(): Promise<Collected> {
      const replies = new Map(repliesAt(clock.now()).map((reply, i) => [nodeId(i + 1), reply]));
      return { nodes: ADDRESSES.slice(0, Math.max(nodes.length, replies.size)), replies };
    }

    override async each(): Promise<never[]> {
      return [];
    }
  }
  const connect = (address: string): NodeClient => {
    const id = ADDRESSES.find(({ rpc }) => address.endsWith(`:${rpc}`))?.id ?? 0;
    const status = async () => {
      const reply = repliesAt(clock.now())[id - 1] as Reply;
      if ('error' in reply) throw new Error(reply.error);
      return reply.status;
    };
    return { address, status, [Symbol.asyncDispose]: async () => {}, ...callsOf(id) } as NodeClient;
  };
  return new ClusterClient(
    () => ({ ...SOURCE, ...source }),
    clock,
    { collect: (each) => new Collector(each, clock), connect },
    signal,
  );
}
