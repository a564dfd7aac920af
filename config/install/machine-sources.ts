import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { type AptSource, debianMirrors, parseDeb822Sources, parseOneLineSources } from './apt-sources.ts';

/** Reads all sources that the apt configuration in `aptEtc` names, in apt's order. */
export async function readSources(aptEtc: string): Promise<readonly AptSource[]> {
  const parts = join(aptEtc, 'sources.list.d');
  const names = (await readdir(parts).catch(() => [])).sort();
  const files = [join(aptEtc, 'sources.list'), ...names.map((name) => join(parts, name))];
  const sources: AptSource[] = [];
  for (const file of files) {
    const text = await readFile(file, 'utf8').catch(() => '');
    if (file.endsWith('.list')) sources.push(...parseOneLineSources(text));
    else if (file.endsWith('.sources')) sources.push(...parseDeb822Sources(text));
  }
  return sources;
}

/** Returns the Debian mirror that this machine uses. Throws MYSQL_UNSUITABLE if it has none. */
export async function machineMirror(aptEtc = '/etc/apt'): Promise<string> {
  const [mirror] = debianMirrors(await readSources(aptEtc));
  if (mirror !== undefined) return mirror.uri;
  throw new PhxError('MYSQL_UNSUITABLE', `the apt sources in ${aptEtc} name no mirror of the Debian archive`);
}
