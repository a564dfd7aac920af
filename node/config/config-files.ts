import { accessSync, constants, statSync } from 'node:fs';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { NodeConfig } from './config.ts';
import { HOOK_NAMES } from './hook-names.ts';
import { parseSecret, readSecret } from './secret-file.ts';

/** What is wrong with the files a node starts without, and then misses: its hooks, and the token of its HTTP port. */
export function faultsOfFiles({ file, hooks, http }: Pick<NodeConfig, 'file' | 'hooks' | 'http'>): readonly string[] {
  const faults = HOOK_NAMES.flatMap((name) => {
    const hook = hooks.commands[name];
    const why = hook === null ? '' : whyNotExecutable(hook);
    return why === '' ? [] : [`hooks.${name}: ${hook} cannot be executed: ${why}`];
  });
  const token = http.tokenFile === null ? '' : whyNoToken(http.tokenFile);
  if (token !== '') faults.push(`http.token_file: ${token}`);
  const readToken = http.readTokenFile === null ? '' : whyNoToken(http.readTokenFile);
  if (readToken !== '') faults.push(`http.read_token_file: ${readToken}`);
  return faults.map((fault) => `read config ${file}: ${fault}`);
}

function whyNotExecutable(path: string): string {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile() ? '' : 'it is no file';
  } catch (error) {
    return reasonOf(error);
  }
}

function whyNoToken(path: string): string {
  try {
    parseSecret(readSecret(path), path);
    return '';
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    return error.message;
  }
}
