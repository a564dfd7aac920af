/** The two running sides of a comparison. The origin takes the writes, and the copy follows it. */
import { COMMAND_LIMITS } from '../../compare/snapshot.ts';
import type { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import { ProofReader, type Side } from './proof-reader.ts';
import type { Steady } from './steady-origin.ts';

/** Finds the server, which in a cluster is the present master, and returns the means to log in there. */
type Find = () => Promise<Side['connect']>;

export type Server = Readonly<{
  /** What messages call it, such as "the old server". */
  name: string;
  find: Find;
  /** A cluster's account for tables cannot read mysql.user, and its clients come from the addresses of its proxies. */
  cluster?: Readonly<{ findForUsers: Find; proxies: readonly string[] }>;
}>;

export type Sides = Readonly<{
  origin: Server;
  copy: Server;
  steady: Steady;
  /** The copy may follow another server of the origin's group, and so be ahead of it. */
  copyMayLead: boolean;
  /** The transactions with which a cluster has looked after its own accounts. The other side may do without them. */
  upkeep: GtidSet;
  /** How long the copy may take to catch up. */
  catchUpMs: number;
  /** It is called while the copy is behind, and throws if waiting is useless. */
  requireFollowing: () => Promise<void>;
}>;

/** @throws PhxError UNAVAILABLE */
export async function readerAt(server: Server, node: Side['node'], find = server.find): Promise<ProofReader> {
  const { name, cluster } = server;
  const side = { node, server: name, givesWay: true, chunkMs: COMMAND_LIMITS.chunkMs } as const;
  return await ProofReader.of({ ...side, connect: await find(), hasProcedure: cluster !== undefined });
}
