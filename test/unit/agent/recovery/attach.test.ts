import { describe, expect, it } from 'vitest';
import { attach } from '../../../../agent/recovery/recovery.ts';
import { MysqldUnsafeError } from '../../../../agent/shared/errors.ts';
import { PhxError } from '../../../../base/errors.ts';

/** Attaches a mysqld whose START REPLICA takes `startMs`, and returns whether that statement ran. */
async function attachSlowly(startMs: number, { offlineMode = true, applier = false } = {}) {
  let hasStarted = false;
  await attach({
    options: { self: { dump: 6000 }, security: { clusterSecret: 'secret' } },
    watch: { probe: { offlineMode }, probeNow: async () => null },
    admin: {
      channelForWork: async () => ({ receiver: 'OFF', applier, error: '' }),
      work: async (statements: string[], limitMs: number) => {
        if (!statements.some((sql) => sql.startsWith('START REPLICA'))) return;
        if (startMs > limitMs) throw new PhxError('TIMEOUT', 'no answer');
        hasStarted = true;
      },
    },
  } as never);
  return hasStarted;
}

describe('a slow START REPLICA', () => {
  it('does not get a mysqld killed that has just started', async () => {
    expect(await attachSlowly(30_000)).toBe(true);
  });

  it.each([
    ['it never ends', Number.POSITIVE_INFINITY, {}],
    ['a client may block it', 30_000, { offlineMode: false }],
    ['the applier may block it', 30_000, { applier: true }],
  ])('gets mysqld killed if %s', async (_, startMs, state) => {
    await expect(attachSlowly(startMs, state)).rejects.toThrow(MysqldUnsafeError);
  });
});
