/**
 * The server or cluster that a standby cluster follows. The replicated state holds it as JSON, so this is a stored
 * format. It is '' in an ordinary cluster.
 *
 *   following ──phxsql promote──► promoting ──the master has stopped following──► ''
 *       ▲                                                                         │
 *       └── the other site is promoted ── demoted ◄────────phxsql demote──────────┘
 */
import { hash } from 'node:crypto';
import * as z from 'zod';
import { addressText } from '../base/text/wording.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import type { View } from '../proto/binlogsvr-types.ts';

/** These have the meaning of the mysql client's --ssl-mode. */
export const SSL_MODES = ['DISABLED', 'REQUIRED', 'VERIFY_CA', 'VERIFY_IDENTITY'] as const;

/** Names the site that may take the writes of a demoted cluster. In a swap, that site promotes itself. */
export const DemotionJson = z.object({ heir: z.string(), heirDemotions: z.int(), isSwap: z.boolean() });

export type Demotion = Readonly<z.infer<typeof DemotionJson>>;

const SourceJson = z.object({
  kind: z.enum(['mysql', 'phxsql']),
  /** Where the binlog is served. The master tries these in turn. */
  addresses: z.array(z.object({ host: z.string(), port: z.int() })).min(1),
  user: z.string(),
  /** It is encrypted with the cluster's secret (host/connections/sealed-password.ts). */
  sealedPassword: z.string(),
  /** It is present once the password has been sealed again (see `idOfSource`). */
  id: z.string().optional(),
  sslMode: z.enum(SSL_MODES),
  /** A file that exists on every node, or ''. */
  sslCa: z.string(),
  promoting: z.boolean(),
  /** A hosted service's own tables in schema mysql, whose changes are not applied. Only a logical copy has them. */
  ignoredTables: z.array(z.string()).readonly().optional(),
  /** The GTID set that an operator has given up. A master whose applier stops at one of them commits it as empty. */
  skipped: z.string().optional(),
  /** The GTIDs that the cluster at the other end has skipped, and that this copy of its data is known to lack too. */
  sharedSkips: z.string().optional(),
  /** Why the data of the two may differ, although replication has not stopped. A whole comparison ends that doubt. */
  doubt: z.string().optional(),
  /** When the last `verify --source` that passed for all tables began, and when one has found a difference since. */
  verifiedAt: z.number().optional(),
  differedAt: z.number().optional(),
  /** The transactions with which the first copy got the cluster's accounts. Release 0.4.0 and older did not note them. */
  upkeep: z.string().optional(),
  /** A demoted cluster has this until the source is promoted, and does not follow it meanwhile. */
  demotion: DemotionJson.optional(),
  /** The source's transactions from its time as a standby. The master commits them as empty ones before it connects. */
  passedOver: z.string().optional(),
  /** The promotion keeps the source as the way back. */
  isKept: z.literal(true).optional(),
});

export type Source = Readonly<z.infer<typeof SourceJson>>;

export const encodeSource = (source: Source): string => JSON.stringify(SourceJson.parse(source));

/** What is known of the data on both sides. It holds whatever address and account the source gets. */
export type SourcePast = Pick<
  Source,
  'skipped' | 'sharedSkips' | 'doubt' | 'verifiedAt' | 'differedAt' | 'upkeep' | 'demotion' | 'passedOver'
>;

export function pastOf(source: Source): SourcePast {
  const { skipped, sharedSkips, doubt, verifiedAt, differedAt, upkeep, demotion, passedOver } = source;
  return { skipped, sharedSkips, doubt, verifiedAt, differedAt, upkeep, demotion, passedOver };
}

/** Returns null if the cluster is not a standby. */
export function sourceIn({ source = '' }: Pick<View, 'source'>): Source | null {
  return source === '' ? null : SourceJson.parse(JSON.parse(source));
}

/** Returns the old server that follows the cluster since `promote --keep-source`, or null. */
export const wayBackIn = ({ sites }: Pick<View, 'sites'>): Source | null => sourceIn({ source: sites?.wayBack ?? '' });

/** The name of the hold that keeps the log for that server. */
export const WAY_BACK_HOLD = 'old-server';

/** A master connects anew when this text changes. The result of a comparison is no reason for that. */
export const withoutResults = (source: Source): string =>
  encodeSource({ ...source, verifiedAt: undefined, differedAt: undefined, sharedSkips: undefined, doubt: undefined });

/** Each `phxsql follow` gives a source a new id, because sealing is random. A new secret of the cluster does not. */
export const idOfSource = ({ id, sealedPassword }: Source): string => id ?? hash('sha256', sealedPassword).slice(0, 16);

export const encodeResealed = (source: Source, sealedPassword: string): string =>
  encodeSource({ ...source, id: idOfSource(source), sealedPassword });

export const skippedOf = ({ skipped = '' }: Source): GtidSet => GtidSet.parse(skipped);

/** Names the source for people, without its account. */
export const sourceName = ({ kind, addresses }: Pick<Source, 'kind' | 'addresses'>): string =>
  `${kind === 'mysql' ? 'MySQL' : 'PhxSQL'} at ${addresses.map(addressText).join(', ')}`;
