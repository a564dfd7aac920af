/** `phxsql account http show` prints the read token. It reads only files, so the nodes need not run. */
import { readNodeConfig } from '../../../config/config.ts';
import { parseSecret, readSecret } from '../../../config/secret-file.ts';
import { derivedReadToken } from '../../../observe/monitor/read-token.ts';
import { absoluteDir, configFileOf } from '../../local/cluster-dir.ts';
import { print, printJson } from '../../output.ts';
import { sourceOf, type Where } from '../../status-source.ts';

export async function showReadToken(flags: Where & Readonly<{ json?: true }>): Promise<void> {
  const [node = 1] = sourceOf(flags).nodeDirs.keys();
  const { http, security } = readNodeConfig(flags.config ?? configFileOf(absoluteDir(flags.dir), node));
  const file = http.readTokenFile;
  const token =
    file === null ? derivedReadToken(security.clusterSecret) : parseSecret(readSecret(file), file).clusterSecret;
  await (flags.json ? printJson({ token }) : print(token));
}
