/**
 * Keeps the ConfigMap NAME-state, which lets a release create its cluster only once. Helm does not manage it, so it
 * outlives upgrades and `helm uninstall`, as the volumes and Secrets do.
 *
 *   creates   'empty' or 'restored' until the cluster has had a master, and '' from then on. A pod that finds '' only
 *             ever joins, so lost volumes can cause neither a second cluster nor a second restore.
 *   restore   The backup and the point in time that were asked for, as JSON.
 *   account   The database and the user that were created last.
 */
import { PhxError } from '../../base/errors.ts';
import { POD_NODES_MAX } from '../../observe/status/size-status.ts';
import type { Data, Kubernetes } from './api.ts';
import { idsUpTo, parseRestore, type Release, type Request } from './release.ts';

export const stateName = ({ name }: Release): string => `${name}-state`;

/** Returns the state that the request leads to. @throws PhxError CONFIG_INVALID if it contradicts the present one */
export async function nextState(api: Kubernetes, release: Release, { restore }: Request): Promise<Data> {
  const { name } = release;
  const state = await api.read('configmaps', stateName(release));
  const wanted = { creates: restore.from === '' ? 'empty' : 'restored', restore: JSON.stringify(restore) };
  const volumes = await Promise.all(idsUpTo(POD_NODES_MAX).map((node) => api.volume(node)));
  if (state === null) {
    // Volumes alone prove nothing, because `kubectl apply` creates them before this job runs.
    const hasData = volumes.includes('used') || ((await api.statefulSet())?.readyReplicas ?? 0) > 0;
    if (!hasData) return wanted;
    if (restore.from === '') return { ...wanted, creates: '' };
    throw new PhxError(
      'CONFIG_INVALID',
      `The volumes of ${name} have data already, so nothing is restored into them.`,
      {
        hint: 'Remove restore.from to keep that data, or install the restore under another name.',
      },
    );
  }
  const hasVolumes = volumes.some((volume) => volume !== 'none');
  const { creates = '' } = state;
  // A restore that has failed may be corrected. Before any volume exists, everything may.
  if (creates !== '' && (creates === wanted.creates || !hasVolumes)) return wanted;
  if (!hasVolumes) {
    throw new PhxError('CONFIG_INVALID', `The cluster ${name} has existed here before, but its volumes are gone.`, {
      hint: `To create a new cluster in its place, empty or from a backup, run \`kubectl delete configmap ${stateName(release)}\` first.`,
    });
  }
  const isOtherRestore = restore.from !== '' && state['restore'] !== wanted.restore;
  if (creates === '' && !isOtherRestore) return state;
  const origin = parseRestore(state['restore'] ?? '').from === '' ? 'as an empty one' : 'from a backup';
  throw new PhxError(
    'CONFIG_INVALID',
    `The cluster ${name} was created ${origin}, so its restore values cannot change.`,
    {
      hint: 'A restore makes a new cluster and never overwrites data. Install it under another name.',
    },
  );
}

/** The marks show that the cluster exists even if its state and its Secrets have been deleted. */
export async function markVolumes(api: Kubernetes): Promise<void> {
  for (const node of idsUpTo(POD_NODES_MAX)) {
    if ((await api.volume(node)) === 'unmarked') await api.markVolumeUsed(node);
  }
}
