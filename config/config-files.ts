/** Checks the files that a node starts without and misses only later: hooks, the HTTP token and root's password. */
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { PhxError } from '../base/errors.ts';
import { fileErrorText, readText } from '../base/system/text-file.ts';
import { parsePassword } from '../base/text/secret-text.ts';
import type { NodeConfig } from './config.ts';
import { HOOK_NAMES } from './hook-names.ts';
import { parseSecret, readSecret } from './secret-file.ts';

export function faultsOfFiles(config: NodeConfig): readonly string[] {
  const { file, hooks, http, rootPasswordFile } = config;
  const faults = HOOK_NAMES.flatMap((name) => {
    const hook = hooks.commands[name];
    const why = hook === null ? '' : whyNotExecutable(hook);
    return why === '' ? [] : [`hooks.${name}: ${hook} cannot be executed: ${why}`];
  });
  const token = http.tokenFile === null ? '' : whyNoToken(http.tokenFile);
  if (token !== '') faults.push(`http.token_file: ${token}`);
  const readToken = http.readTokenFile === null ? '' : whyNoToken(http.readTokenFile);
  if (readToken !== '') faults.push(`http.read_token_file: ${readToken}`);
  // The node creates the default file itself.
  if (rootPasswordFile !== join(config.dataDir, 'root.password') || existsSync(rootPasswordFile)) {
    const password = faultOf(() => parsePassword(readText(rootPasswordFile), rootPasswordFile));
    if (password !== '') faults.push(`root_password_file: ${password}`);
  }
  return faults.map((fault) => `${file}: ${fault}`);
}

function whyNotExecutable(path: string): string {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile() ? '' : 'it is not a file';
  } catch (error) {
    return fileErrorText(error);
  }
}

const whyNoToken = (path: string): string => faultOf(() => parseSecret(readSecret(path), path));

function faultOf(read: () => unknown): string {
  try {
    read();
    return '';
  } catch (error) {
    if (!(error instanceof PhxError)) throw error;
    return error.message;
  }
}
