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

const AddressesJson = z.array(z.object({ host: z.string(), port: z.int() })).min(1);

const SourceJson = z.object({
  kind: z.enum(['mysql', 'phxsql']),
  /** Where the binlog is served. The master tries these in turn. */
  addresses: AddressesJson,
  user: z.string(),
  /** It is encrypted with the cluster's secret (host/connections/sealed-password.ts). */
  sealedPassword: z.string(),
  /** It is present once the password has been sealed again (see `idOfSource`). */
  id: z.string().optional(),
  sslMode: z.enum(SSL_MODES),
  /** The file with the authority that checks the source, or ''. Without `authority`, it exists on every node. */
  sslCa: z.string(),
  /** The certificates of that file, unless they are too long for the log. Release 0.5.0 and older did not keep them. */
  authority: z.string().optional(),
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
  /** When the copy began, or the proof of the last change of sides. Release 0.5.0 and older did not note that. */
  comparedAt: z.number().optional(),
  /** A cluster's read-write ports, and the passwords that a proof needs there (migrate/source/site-reader.ts). */
  reader: z.object({ addresses: AddressesJson, sealedPasswords: z.string() }).optional(),
  /** The transactions with which the first copy got the cluster's accounts. Release 0.4.0 and older did not note them. */
  upkeep: z.string().optional(),
  /** A demoted cluster has this until the source is promoted, and does not follow it meanwhile. */
  demotion: DemotionJson.optional(),
  /** The source's transactions from its time as a standby. The master commits them as empty ones before it connects. */
  passedOver: z.string().optional(),
  /** The promotion keeps the source as the way back. */
  isKept: z.literal(true).optional(),
  /** The file on a kept server with which it checks the dump ports, or '' if the operator does without that. */
  clusterCa: z.string().optional(),
});

export type Source = Readonly<z.infer<typeof SourceJson>>;

export const encodeSource = (source: Source): string => JSON.stringify(SourceJson.parse(source));

/** What is known of the data on both sides. It holds whatever address and account the source gets. */
export type SourcePast = Pick<
  Source,
  | 'skipped'
  | 'sharedSkips'
  | 'doubt'
  | 'verifiedAt'
  | 'differedAt'
  | 'comparedAt'
  | 'upkeep'
  | 'demotion'
  | 'passedOver'
  | 'clusterCa'
>;

export function pastOf(source: Source): SourcePast {
  const { skipped, sharedSkips, doubt, verifiedAt, differedAt, comparedAt, upkeep, demotion, passedOver } = source;
  const { clusterCa } = source;
  return { skipped, sharedSkips, doubt, verifiedAt, differedAt, comparedAt, upkeep, demotion, passedOver, clusterCa };
}

/** Returns null if the cluster is not a standby. */
export function sourceIn({ source = '' }: Partial<Pick<View, 'source'>>): Source | null {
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

/** A table that no DDL has touched since this time has had equal rows on both sides. It is 0 if that is not known. */
export const lastComparedAt = (source: Source | null): number =>
  Math.max(source?.comparedAt ?? 0, source?.verifiedAt ?? 0);

export const skippedOf = ({ skipped = '' }: Source): GtidSet => GtidSet.parse(skipped);

/** Names the source for people, without its account. */
export const sourceName = ({ kind, addresses }: Pick<Source, 'kind' | 'addresses'>): string =>
  `${kind === 'mysql' ? 'MySQL' : 'PhxSQL'} at ${addresses.map(addressText).join(', ')}`;
