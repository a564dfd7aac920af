// The proxy of a node in the world `history`, with one client that inserts rows and notes each acknowledgement.

import { delay, withDeadline } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { ClusterWatch } from '../../../proxy/routing/cluster-watch.ts';
import { addressAt, placeOf } from '../machine/addresses.ts';
import type { SimProcess } from '../machine/process.ts';
import { QUICK_RPC, SimBinlogsvrClient } from '../machine/rpc.ts';
import { LostConnection } from '../mysqld/client.ts';
import { SqlError } from '../mysqld/sql-error.ts';
import { simLogger } from '../node.ts';
import type { Host, HostContext } from './host.ts';

const PATIENCE_MS = 3_000;

export type Writer = Readonly<{
  /** Returns the key of the next row, or null while the clients rest. */
  nextKey: () => string | null;
  everyMs: number;
  acknowledged: (key: string, through: Host, master: Host) => void;
}>;

export function addProxy(context: HostContext, host: Host, writer: Writer): void {
  host.node.supervise({
    name: 'proxy',
    run: (process) => write(context, host, watchOf(context, host, process), process, writer),
  });
}

function watchOf(
  { kernel, network, tally, lease, hosts, nodes }: HostContext,
  host: Host,
  process: SimProcess,
): ClusterWatch {
  const { configured } = host.node.site;
  return new ClusterWatch({
    nodes: [...new Set([...nodes, host.id])].map((id) => addressAt(id, configured(id))),
    self: addressAt(host.id, configured(host.id)),
    connect: (address) => {
      const place = address.id === host.id ? host.place : placeOf(address);
      const server = () => hosts().find((each) => each.place === place)?.server ?? null;
      const there = () => !network.isBlocked(host.place, place);
      return new SimBinlogsvrClient(kernel, process, server, () => QUICK_RPC, tally, {
        there,
        back: there,
        distanceMs: 0,
      });
    },
    waitsForOwnNode: true,
    lease,
    clock: process.clock,
    log: simLogger(kernel, process.name),
  });
}

async function write(
  { kernel, hosts }: HostContext,
  host: Host,
  watch: ClusterWatch,
  process: SimProcess,
  { nextKey, everyMs, acknowledged }: Writer,
): Promise<void> {
  const random = kernel.fork();
  for (;;) {
    await delay(process.clock, 1 + random.below(2 * everyMs));
    const { master: backend } = watch.view;
    const master = backend === null ? undefined : hosts().find(({ place }) => place === placeOf(backend));
    const key = master?.mysqld ? nextKey() : null;
    if (!master?.mysqld || key === null) continue;
    try {
      const session = await withDeadline(process.clock, PATIENCE_MS, 'connect', master.mysqld.connect(process));
      await withDeadline(process.clock, PATIENCE_MS, 'write', session.write({ [key]: 'row' })).finally(() =>
        session.close(),
      );
      acknowledged(key, host, master);
    } catch (error) {
      if (!(error instanceof LostConnection || error instanceof SqlError || error instanceof PhxError)) throw error;
    }
  }
}
