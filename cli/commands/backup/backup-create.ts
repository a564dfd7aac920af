/** Runs `phxsql backup create`. */

import { createBackup } from '../../../backup/create/create.ts';
import { chooseBackupNode } from '../../../backup/create/donor.ts';
import { PhxError } from '../../../base/errors.ts';
import { durationText, sizeText } from '../../../base/text/wording.ts';
import { type NodeConfig, readNodeConfig } from '../../../config/config.ts';
import { askDonorCandidates, backupSourceOf } from '../../../node/backup-source.ts';
import { absoluteDir, configFileOf } from '../../local/cluster-dir.ts';
import { report } from '../../output.ts';
import { requireNode, sourceOf, type Where } from '../../status-source.ts';
import { openChosenTarget, type TargetFlags } from './chosen-target.ts';
import { watching } from './watched.ts';

export type CreateFlags = Where &
  TargetFlags &
  Readonly<{ maxBandwidth?: number; scratch?: string; node?: number; json?: true }>;

export async function backupCreate(flags: CreateFlags): Promise<void> {
  using chosen = await openChosenTarget(flags, 'to');
  const { target, key } = chosen;
  const config = await nodeToRunOn(flags);
  const manifest = await watching('The backup was interrupted, and cannot be restored.', async (watched) =>
    createBackup({
      ...watched,
      source: await backupSourceOf(config),
      target,
      key,
      scratchDir: flags.scratch,
      maxMiBPerS: flags.maxBandwidth,
    }),
  );
  const { id, dataBytes, storedBytes, startedAt, finishedAt } = manifest;
  const sizes = `${sizeText(dataBytes)} of data, stored as ${sizeText(storedBytes)}${key === null ? '' : ' and encrypted'}`;
  const took = durationText(Date.parse(finishedAt) - Date.parse(startedAt));
  await report(flags.json, manifest, `Backup ${id} is complete in ${target.url}: ${sizes}, in ${took}.`);
}

async function nodeToRunOn(flags: CreateFlags): Promise<NodeConfig> {
  if (flags.config !== undefined) {
    const config = readNodeConfig(flags.config);
    if (flags.node === undefined || flags.node === config.node) return config;
    throw new PhxError('CONFIG_INVALID', `${config.file} belongs to node ${config.node}, not to node ${flags.node}.`, {
      hint: `Run the command on the host of node ${flags.node}, or leave out --node.`,
    });
  }
  const source = sourceOf(flags);
  const dir = absoluteDir(flags.dir);
  if (flags.node !== undefined) return readNodeConfig(configFileOf(dir, requireNode(source.nodes, flags.node).id));
  return readNodeConfig(configFileOf(dir, chooseBackupNode(await askDonorCandidates(source))));
}
