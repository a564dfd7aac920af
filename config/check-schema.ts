/** The [check] section: how the cluster compares its nodes in the background. */
import * as z from 'zod';
import { RELOADABLE } from './reloadable.ts';

export type CheckConfig = Readonly<ReturnType<typeof checkConfigOf>>;

export const checkSchema = z.strictObject({
  enabled: z
    .boolean()
    .default(true)
    .describe('Whether this node compares the nodes while it is master.')
    .register(RELOADABLE),
  max_cpu_percent: z
    .int()
    .min(1)
    .max(100)
    .default(5)
    .describe("The share of one core that the check may use on each node, mysqld's work included.")
    .register(RELOADABLE),
  pause_ms: z
    .int()
    .min(1000)
    .max(30 * 86_400_000)
    .default(120_000)
    .describe('The pause after a pass. A table that keeps changing is also compared at most this often.')
    .register(RELOADABLE),
  max_snapshot_ms: z
    .int()
    .min(100)
    .max(3_600_000)
    .default(15_000)
    .describe(
      'The longest that the check reads in one snapshot. A table without a primary key must be read in one, so a larger one is skipped and reported.',
    )
    .register(RELOADABLE),
  repair: z
    .enum(['off', 'auto'])
    .default('auto')
    .describe(
      'With auto, this node re-clones itself if it differs from the master that wrote the data, and keeps its old data. With off, it waits for an operator.',
    )
    .register(RELOADABLE),
});

export const checkConfigOf = (raw: z.infer<typeof checkSchema>) => ({
  enabled: raw.enabled,
  cpuPercent: raw.max_cpu_percent,
  pauseMs: raw.pause_ms,
  snapshotMsMax: raw.max_snapshot_ms,
  repair: raw.repair,
});
