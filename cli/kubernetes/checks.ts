// The checks that an installation, an upgrade or a rollback must pass before it changes anything.

import { parseStopPoint } from '../../backup/archive/stop-point.ts';
import { parseTargetUrl } from '../../backup/target/target-url.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { parseNodeConfig } from '../../config/config.ts';
import { findMysqld } from '../../config/install/mysql-provision.ts';
import { requireNoFaults, validateWithMysqld } from '../../config/mysqld/validate.ts';
import { SECRET_LENGTH_MIN } from '../../config/secret-file.ts';
import type { ReachOptions } from '../commands/member/reach.ts';
import { say } from '../output.ts';
import type { Kubernetes, StatefulSet } from './api.ts';
import { podConfig } from './pod-config.ts';
import type { Release, Request } from './release.ts';
import { healthOf } from './resize.ts';

const VALUES_HASH = 'phxsql/values';

export async function checkValues(release: Release, request: Request, isNew: boolean): Promise<void> {
  const text = podConfig(release, 1, 'member');
  const anyFile = (): string => 'x'.repeat(SECRET_LENGTH_MIN);
  const { mysqld, server } = parseNodeConfig(text, 'settings', { secret: anyFile, readFile: anyFile });
  if (!request.skipChecks)
    requireNoFaults(
      await validateWithMysqld(await findMysqld({ env: process.env, progress: say }), mysqld, server.components),
      say,
    );
  if (!isNew) return;
  const { from, allowUnencrypted: _, acceptWrongData: __, ...stop } = request.restore;
  if (from !== '') parseTargetUrl(from);
  parseStopPoint(Object.fromEntries(Object.entries(stop).filter(([, value]) => value !== '')));
}

/** After `kubectl apply`, or when an upgrade is repeated, the StatefulSet has the new values already. */
export const isApplied = ({ annotations }: StatefulSet, { statefulSet }: Request): boolean =>
  annotations[VALUES_HASH] === statefulSet?.metadata.annotations[VALUES_HASH];

/** Helm would find this out only after the voters have been removed. */
export async function checkStatefulSet(api: Kubernetes, { statefulSet }: Request): Promise<void> {
  if (statefulSet === undefined) return;
  await api.tryStatefulSet(statefulSet.spec).catch((error: unknown) => {
    throw new PhxError(
      'CONFIG_INVALID',
      `Nothing was changed, because Kubernetes would refuse the new StatefulSet. ${reasonOf(error)}`,
      {
        hint: 'If a storage value differs, see docs/KUBERNETES.md#replace-a-volume.',
      },
    );
  });
}

/** Kubernetes restarts the last pod whether or not the others are ready. */
export async function checkHealth(pods: number, options: ReachOptions): Promise<void> {
  const { faults } = await healthOf(pods, options);
  if (faults.length === 0) return;
  throw new PhxError(
    'MEMBER_REFUSED',
    `Nothing was changed, because restarting or removing a pod now could stop the writes (${faults.join('; ')}).`,
    {
      hint: 'Mend what `phxsql status` reports in a pod. If this change is the cure, run `helm upgrade` with `--set skipChecks=true`.',
    },
  );
}
