/** Opens the target that a command's flags name. */
import { allowingUnencrypted, type BackupKey, readKeyFile } from '../../../backup/target/encryption.ts';
import { openTarget } from '../../../backup/target/open-target.ts';
import type { Target } from '../../../backup/target/target.ts';
import { PhxError } from '../../../base/errors.ts';
import { localConfig } from '../../local/local-config.ts';

export type TargetFlags = Readonly<{
  to?: string;
  from?: string;
  keyFile?: string;
  allowUnencrypted?: boolean;
  dir?: string;
  config?: string;
}>;

export type ChosenTarget = Disposable & Readonly<{ target: Target; key: BackupKey | null }>;

/** `flag` is the one that names the target in this command. */
export async function openChosenTarget(flags: TargetFlags, flag: 'to' | 'from'): Promise<ChosenTarget> {
  const configured = flags[flag] === undefined ? localConfig(flags)?.backup : null;
  const url = flags[flag] ?? configured?.target;
  // A cluster that has a key encrypts whatever it writes, to any target.
  const keyFile = flags.keyFile ?? (flag === 'to' ? localConfig(flags)?.backup : configured)?.keyFile ?? null;
  if (url === undefined) {
    throw new PhxError('CONFIG_INVALID', 'No backup target is named.', {
      hint: `Give --${flag} with a directory or s3://BUCKET/PREFIX, or set target in [backup].`,
    });
  }
  const key = keyFile === null ? null : await readKeyFile(keyFile);
  const target = await openTarget(url);
  return {
    target,
    key: flags.allowUnencrypted ? allowingUnencrypted(key) : key,
    [Symbol.dispose]: () => target.close(),
  };
}
