/**
 * The server or cluster that a standby cluster follows. The replicated state holds it as JSON, so this is a stored
 * format. It is '' in an ordinary cluster.
 *
 *   following ──phxsql promote──► promoting ──the master has stopped following──► '' (for good)
 */
import * as z from 'zod';
import { addressText } from '../base/text/wording.ts';
import { GtidSet } from '../mysql/gtid/gtid-set.ts';
import type { View } from '../proto/binlogsvr-types.ts';

/** These have the meaning of the mysql client's --ssl-mode. */
export const SSL_MODES = ['DISABLED', 'REQUIRED', 'VERIFY_CA', 'VERIFY_IDENTITY'] as const;

const SourceJson = z.object({
  kind: z.enum(['mysql', 'phxsql']),
  /** Where the binlog is served. The master tries these in turn. */
  addresses: z.array(z.object({ host: z.string(), port: z.int() })).min(1),
  user: z.string(),
  /** It is encrypted with the cluster's secret (host/connections/sealed-password.ts). */
  sealedPassword: z.string(),
  sslMode: z.enum(SSL_MODES),
  /** A file that exists on every node, or ''. */
  sslCa: z.string(),
  promoting: z.boolean(),
  /** A hosted service's own tables in schema mysql, whose changes are not applied. Only a logical copy has them. */
  ignoredTables: z.array(z.string()).readonly().optional(),
  /** The GTID set that an operator has given up. A master whose applier stops at one of them commits it as empty. */
  skipped: z.string().optional(),
  /** When the last `verify --source` that passed for all tables began, and when one has found a difference since. */
  verifiedAt: z.number().optional(),
  differedAt: z.number().optional(),
});

export type Source = Readonly<z.infer<typeof SourceJson>>;

export const encodeSource = (source: Source): string => JSON.stringify(SourceJson.parse(source));

/** Returns null if the cluster is not a standby. */
export function sourceIn({ source = '' }: Pick<View, 'source'>): Source | null {
  return source === '' ? null : SourceJson.parse(JSON.parse(source));
}

/** A master connects anew when this text changes. The result of a comparison is no reason for that. */
export const withoutResults = (source: Source): string =>
  encodeSource({ ...source, verifiedAt: undefined, differedAt: undefined });

export const skippedOf = ({ skipped = '' }: Source): GtidSet => GtidSet.parse(skipped);

/** Names the source for people, without its account. */
export const sourceName = ({ kind, addresses }: Pick<Source, 'kind' | 'addresses'>): string =>
  `${kind === 'mysql' ? 'MySQL' : 'PhxSQL'} at ${addresses.map(addressText).join(', ')}`;
