// Installs MediaWiki with its command-line installer, which creates the database, the account and a MyISAM table.

import { join } from 'node:path';
import { expect } from 'vitest';
import { OFFLINE_PHP, unpackDebian } from '../install.ts';
import { type Installed, runWith, type Site } from './site.ts';

export async function installMediaWiki({ dir, port, rootPassword }: Site): Promise<Installed> {
  const scripts = join(await unpackDebian('mediawiki', 'mediawiki-classes'), 'usr/share/mediawiki/maintenance');
  const php = (script: string, args: readonly string[], input = '') =>
    runWith([...OFFLINE_PHP, join(scripts, `${script}.php`), ...args], input);
  await php('install', [
    ...[`--dbserver=127.0.0.1:${port}`, '--dbname=wiki', '--dbuser=wiki', '--dbpass=wiki password'],
    ...['--installdbuser=root', `--installdbpass=${rootPassword}`, `--confpath=${dir}`, '--server=http://127.0.0.1'],
    ...['--pass=the admin password', 'Wiki', 'Admin'],
  ]);
  const conf = `--conf=${join(dir, 'LocalSettings.php')}`;
  const pages: string[] = [];
  const use = async (word: string): Promise<void> => {
    await php('edit', [conf, word], `Größe of ${word}`);
    pages.push(word);
    for (const page of pages) expect(await php('getText', [conf, page])).toContain(`Größe of ${page}`);
  };
  return { use, [Symbol.dispose]: () => {} };
}
