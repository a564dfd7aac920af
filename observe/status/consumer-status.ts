/** Merges what the nodes say about their consumers and the named holds, and words it for people. */
import { cdcAccountOfHold } from '../../base/accounts.ts';
import type { NodeId } from '../../base/brands.ts';
import { countOf, durationText, nodeList } from '../../base/text/wording.ts';
import type { ConsumerStatus } from '../../proto/binlogsvr-types.ts';
import type { Reply } from './reply.ts';

/** A binlog client at the dump port of `node`. */
export type ConsumerState = ConsumerStatus & Readonly<{ node: number }>;

/** A reader for which the log is kept. The sizes are those of the node on which it is closest to the cap. */
export type HoldState = Readonly<{
  name: string;
  /** The size of the log after the reader's position. */
  behindBytes: number;
  capBytes: number;
  /** The nodes that have purged log which the reader needs. */
  cutOffOn: readonly number[];
}>;

export type Readers = Readonly<{ consumers: readonly ConsumerState[]; holds: readonly HoldState[] }>;

/** A reader that is behind by this share of the cap gets a warning. The alert rule PhxsqlLogHoldNearCap has it too. */
const WARNING_SHARE = 0.5;

export function readersOf(replies: ReadonlyMap<NodeId, Reply>): Readers {
  const answers = [...replies]
    .flatMap(([node, reply]) => ('status' in reply ? [{ node, ...reply.status }] : []))
    .sort((a, b) => a.node - b.node);
  const consumers = answers.flatMap(({ node, consumers = [] }) =>
    consumers.map((each) => ({
      node,
      ...each,
      connectedMs: Math.round(each.connectedMs),
      lagMs: Math.round(each.lagMs),
    })),
  );
  // A node whose log is behind may still list a hold that was released, and a witness lists none.
  const [newest] = answers
    .filter(({ view }) => view.membership?.kind !== 'witness')
    .sort((a, b) => b.view.appliedIndex - a.view.appliedIndex);
  const holds = (newest?.holds ?? []).map(({ name }): HoldState => {
    const views = answers.flatMap(({ node, holds = [], purge }) =>
      holds.filter((hold) => hold.name === name).map((hold) => ({ node, ...hold, capBytes: purge?.capBytes ?? 0 })),
    );
    const [worst] = views.toSorted((a, b) => b.behindBytes * a.capBytes - a.behindBytes * b.capBytes);
    const cutOffOn = views.filter(({ cutOff }) => cutOff).map(({ node }) => node);
    return { name, behindBytes: worst?.behindBytes ?? 0, capBytes: worst?.capBytes ?? 0, cutOffOn };
  });
  return { consumers, holds };
}

function sizeText(bytes: number): string {
  if (bytes < 1024 ** 2) return `${Math.ceil(bytes / 1024)} KiB`;
  return bytes < 1024 ** 3 ? `${(bytes / 1024 ** 2).toFixed(1)} MiB` : `${(bytes / 1024 ** 3).toFixed(1)} GiB`;
}

const isNearCap = ({ behindBytes, capBytes }: HoldState): boolean => behindBytes >= capBytes * WARNING_SHARE;

export type HoldWarning = Readonly<{ what: string; next: string }>;

/** `where` is appended to every suggested command. */
export function holdWarnings(holds: readonly HoldState[], where: string): readonly HoldWarning[] {
  return holds.flatMap((hold) => {
    const user = cdcAccountOfHold(hold.name);
    const reader = user === null ? `the ${hold.name}` : `the consumer ${user}`;
    const release =
      user === null ? '' : ` If it is no longer used, run \`phxsql account cdc release ${user}${where}\`.`;
    if (hold.cutOffOn.length > 0) {
      const what = `${reader} was cut off: log that it has not read was purged on ${nodeList(hold.cutOffOn)}`;
      const anew =
        user === null ? 'Find out why it fell behind.' : 'If no node has that log, start it from a new snapshot.';
      return [{ what, next: `${anew}${release}` }];
    }
    if (!isNearCap(hold)) return [];
    const what = `${reader} is ${sizeText(hold.behindBytes)} behind, and will be cut off at ${sizeText(hold.capBytes)}`;
    return [{ what, next: `Let it catch up, or raise cap_gib in [log].${release}` }];
  });
}

/** The table that `phxsql status` and the status page show, titles first. It is empty if nobody reads the log. */
export function readerTable({ consumers, holds }: Readers): readonly (readonly string[])[] {
  const holdText = (hold: HoldState | undefined): string => {
    if (hold === undefined) return '-';
    return hold.cutOffOn.length > 0 ? 'cut off' : `${sizeText(hold.behindBytes)} of ${sizeText(hold.capBytes)}`;
  };
  const connected = consumers.map(({ user, node, address, file, position, lagTransactions, lagMs }) => [
    user,
    String(node),
    address,
    file === '' ? '-' : `${file}:${position}`,
    lagTransactions === 0 ? 'none' : `${durationText(lagMs)} (${countOf(lagTransactions, 'transaction')})`,
    holdText(holds.find(({ name }) => cdcAccountOfHold(name) === user)),
  ]);
  const others = holds.flatMap((hold) => {
    const user = cdcAccountOfHold(hold.name);
    if (consumers.some((consumer) => consumer.user === user)) return [];
    return [[user ?? hold.name, '-', user === null ? '-' : 'not connected', '-', '-', holdText(hold)]];
  });
  const rows = [...connected, ...others];
  return rows.length === 0 ? [] : [['consumer', 'node', 'address', 'position', 'lag', 'log held'], ...rows];
}
