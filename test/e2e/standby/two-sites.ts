/** What the tests of a swap share. */
import { join } from 'node:path';
import { expect } from 'vitest';
import type { TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { authorityOf, statusOf, untilItHas } from './site.ts';

export const secretOf = (cluster: TestCluster): string => join(cluster.dir, 'cluster.secret');

export async function urlOf(cluster: TestCluster, host = '127.0.0.1'): Promise<string> {
  return `phxsql://${(await cluster.status()).nodes.map(({ rw }) => `${host}:${rw.port}`).join(',')}${authorityOf(cluster)}`;
}

/** Returns the arguments of `swap`, `demote` and `follow` that name this cluster. */
export async function argumentsFor(cluster: TestCluster, host?: string): Promise<string[]> {
  return [await urlOf(cluster, host), '--password-file', secretOf(cluster)];
}

/** Waits until `standby` follows `primary`, and has what that has now. */
export async function untilItFollows(standby: TestCluster, primary: TestCluster): Promise<void> {
  await eventually('one site follows the other', async () => {
    const [near, far] = [await statusOf(primary), await statusOf(standby)];
    expect(
      [near.standby, near.master !== null, far.standby?.state],
      JSON.stringify([near.warnings, far.warnings]),
    ).toEqual([undefined, true, 'following']);
    return true;
  });
  await untilItHas(standby, (await primary.status()).gtid);
}
