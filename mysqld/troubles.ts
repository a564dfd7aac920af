// Lists the troubles that an agent reports. A new one needs a detector, its facts here, and a row in the table.

import { ONE_WORKER_TEXT } from '../base/text/applier-text.ts';
import { durationText } from '../base/text/wording.ts';
import type { SentTrouble } from '../proto/binlogsvr-types.ts';
import type { Stall, StallKind } from './stalls/stall-news.ts';

/** Nodes of different releases read these, so a fact may be added, but not renamed or removed. */
type Facts = {
  stall: Pick<Stall, 'kind' | 'detail'>;
  /** The master holds its lease, but may not keep it. */
  lease: { why: string };
  /** `seen` is null if mysqld does not show its threads. `session` is the client that blocks the applier. */
  applierWait: { ms: number; seen: string | null; session: number | null };
  oneWorker: object;
  /** mysqld admits no readers until the node's last lease as master can no longer be trusted. */
  offline: object;
  /** The replica waits for nothing. */
  follows: object;
  connections: { refused: number; open: number; most: number };
  sourceLost: { source: string; error: string; canSkip: boolean };
  /** A demoted cluster does not follow `site` yet, or the other side of a swap cannot promote itself. */
  swapWaits: { site: string; isDemoted: boolean; why: string; remedy: string };
  /** With `needsProof`, the server may replicate, but its data is in doubt. */
  wayBackLost: { server: string; fault: string; needsProof?: boolean };
  setAside: { folder: string; gtids: string };
  /** Nothing has to tell these apart, and their sentences say what to do. */
  other: { text: string };
};

export type Trouble<K extends keyof Facts = keyof Facts> = { [P in K]: Readonly<{ kind: P; facts: Facts[P] }> }[K];

/** `where` is appended to every suggested command. */
type Place = Readonly<{ node: number; where: string }>;

type Row<F> = Readonly<{
  /** With 'error', clients cannot write. A note is no problem by itself. */
  level: 'error' | 'warning' | 'note';
  /** The name under which `phxsql doctor` reports it. The report's `warnings` repeat the kinds with 'mysql'. */
  check: 'master' | 'mysql' | 'service';
  /** Both are clauses. */
  what: (facts: F, node: number) => string;
  remedy?: (facts: F, place: Place) => string;
}>;

const TROUBLES: { readonly [K in keyof Facts]: Row<Facts[K]> } = {
  stall: { level: 'error', check: 'master', what: stallText, remedy: stallRemedy },
  lease: { level: 'warning', check: 'master', what: ({ why }) => why, remedy: (_, place) => readLogs(place) },
  applierWait: {
    level: 'warning',
    check: 'mysql',
    what: ({ ms, seen }) =>
      seen === null
        ? `the applier has committed nothing for ${durationText(ms)}, and mysqld does not show its threads`
        : `the applier has made no progress for ${durationText(ms)}: ${seen}`,
    remedy: ({ session }, place) =>
      session === null ? '' : `let session ${session} finish, or end it with ${kill(session, place)}`,
  },
  oneWorker: { level: 'warning', check: 'mysql', what: () => ONE_WORKER_TEXT },
  offline: { level: 'warning', check: 'service', what: () => 'takes readers again in a few seconds' },
  follows: { level: 'note', check: 'service', what: () => 'follows the master' },
  connections: {
    level: 'warning',
    check: 'mysql',
    what: ({ refused, open, most }) =>
      `mysqld refused ${refused} connections: clients have ${open} of ${most} (max_connections)`,
    remedy: () => 'close what is idle, or raise it under [mysqld]',
  },
  sourceLost: {
    level: 'warning',
    check: 'mysql',
    what: ({ source, error }) => `the standby does not follow ${source}: ${error}`,
    remedy: ({ canSkip, error }) => {
      if (canSkip) return 'phxsql skip-transaction can leave that transaction out';
      return error.startsWith('receiver error 1045') ? 'give it the new password or secret with `phxsql follow`' : '';
    },
  },
  swapWaits: {
    level: 'warning',
    check: 'mysql',
    what: ({ site, isDemoted, why }) =>
      isDemoted
        ? `the cluster has given its writes to ${site}, but ${why}`
        : `${site} has given its writes to this cluster, which does not take them, because ${why}`,
    remedy: ({ remedy }) => remedy,
  },
  wayBackLost: {
    level: 'warning',
    check: 'mysql',
    what: ({ server, fault }) => `the way back to ${server} is closed, because ${fault}`,
    remedy: ({ needsProof }, { where }) =>
      `fix that (docs/MOVE-BACK.md) and run \`phxsql ${needsProof ? 'verify --source' : 'way-back resume'}${where}\`, or give it up with \`phxsql way-back end${where}\``,
  },
  setAside: {
    level: 'warning',
    check: 'mysql',
    what: ({ folder, gtids }) =>
      `${folder} holds the transactions ${gtids}, which the cluster lacks although clients may have been told that they committed`,
    remedy: () =>
      'take from it what you need (docs/RECOVERY.md#read-data-that-was-set-aside), and then move or delete it',
  },
  other: { level: 'warning', check: 'mysql', what: ({ text }) => text },
};

const readLogs = ({ node, where }: Place): string => `if this lasts, read \`phxsql logs --node ${node}${where}\``;

/** A proxy port could lead to another server, where the same id is another session. */
const kill = (session: number | 'ID', { node, where }: Place): string =>
  `\`phxsql sql --node ${node} --direct -e "CALL mysql.phxsql_kill(${session})"${where}\``;

/** Says why commits do not complete on the master `node`, as far as its agent can see. */
export function stallText({ kind, detail }: Facts['stall'], node: number): string {
  const master = `the master, node ${node},`;
  const more = detail === '' ? '' : ` (${detail})`;
  const texts: Readonly<Record<StallKind, string>> = {
    mysqld: `mysqld on ${master} does not answer`,
    disk: `the disk of the data directory on ${master} ${detail === '' ? 'is stalled' : `fails${more}`}`,
    binlogsvr: `binlogsvr on ${master} does not answer, so no commit is acknowledged`,
    sync: `binlogsvr on ${master} is not reading the binlog, so no commit is acknowledged${more}`,
    log: 'a majority of the voters is slow to store commits; check their disks and the network',
    large: 'commits wait behind a large transaction that is being copied to the other nodes',
    lock: `a session on ${master} holds or awaits the global read lock (FLUSH TABLES WITH READ LOCK)`,
    commit: `commits are waiting inside mysqld on ${master} which may be writing a large transaction`,
    closed: `${detail} was switched on in mysqld on the master, node ${node}`,
  };
  return texts[kind] ?? `commits on ${master} do not complete`;
}

function stallRemedy({ kind, detail }: Facts['stall'], place: Place): string {
  if (kind === 'lock')
    return `let that session finish, or find it with \`phxsql doctor${place.where}\`, which may need 5 s to see it, and end it with ${kill('ID', place)}`;
  if (kind === 'closed') return `switch ${detail} off again, or run \`phxsql switchover${place.where}\``;
  return kind === 'large' || kind === 'commit' ? 'wait until that transaction is through' : readLogs(place);
}

export type Described = Readonly<Pick<Row<never>, 'level' | 'check'> & { what: string; remedy: string }>;

export function describeTrouble<K extends keyof Facts>({ kind, facts }: Trouble<K>, node = 0, where = ''): Described {
  const { level, check, what, remedy } = TROUBLES[kind];
  return { level, check, what: what(facts, node), remedy: remedy?.(facts, { node, where }) ?? '' };
}

/** Returns the trouble with its remedy, for a log or for the report's `warnings`. */
export function troubleText(trouble: Trouble, node = 0): string {
  const { what, remedy } = describeTrouble(trouble, node);
  return remedy === '' ? what : `${what}; ${remedy}`;
}

/** Empty sentences are left out. */
export const otherTroubles = (texts: readonly string[] = []): readonly Trouble[] =>
  texts.filter((text) => text !== '').map((text) => ({ kind: 'other', facts: { text } }));

/** A note has no text, so a release that does not know its kind passes over it. */
export function encodeTrouble(trouble: Trouble, node: number): SentTrouble {
  const text = TROUBLES[trouble.kind].level === 'note' ? '' : troubleText(trouble, node);
  return { kind: trouble.kind, factsJson: JSON.stringify(trouble.facts), text };
}

/** A kind that a newer release has added becomes a warning in that release's words. */
export const decodeTrouble = ({ kind, factsJson, text }: SentTrouble): readonly Trouble[] =>
  Object.hasOwn(TROUBLES, kind) ? [{ kind, facts: JSON.parse(factsJson) } as Trouble] : otherTroubles([text]);
