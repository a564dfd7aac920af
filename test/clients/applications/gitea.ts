// Installs Gitea by its guide, with everything that would reach other hosts turned off.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { freePort } from '../../support/mysqld.ts';
import { fromCondaForge } from '../install.ts';
import { asRoot, type Installed, runWith, type Site, startServer } from './site.ts';

export async function installGitea(site: Site): Promise<Installed> {
  const [config, http] = [join(site.dir, 'app.ini'), await freePort()];
  const gitea = [await fromCondaForge('gitea', '1.25.5'), '--work-path', site.dir, '--config', config];
  await asRoot(
    site,
    `CREATE USER gitea IDENTIFIED BY 'secret'; CREATE DATABASE giteadb CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
     GRANT ALL PRIVILEGES ON giteadb.* TO gitea; FLUSH PRIVILEGES`,
  );
  const settings = [
    'I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true',
    `[database]\nDB_TYPE = mysql\nHOST = 127.0.0.1:${site.port}\nNAME = giteadb\nUSER = gitea\nPASSWD = secret`,
    `[server]\nHTTP_ADDR = 127.0.0.1\nHTTP_PORT = ${http}\nOFFLINE_MODE = true\nDISABLE_SSH = true`,
    '[security]\nINSTALL_LOCK = true\n[cron.update_checker]\nENABLED = false\n[log]\nLEVEL = Error',
  ];
  writeFileSync(config, settings.join('\n'));
  await runWith([...gitea, 'migrate']);
  const account = ['--username=owner', '--password=a-password', '--email=owner@example.com'];
  await runWith([...gitea, 'admin', 'user', 'create', '--admin', ...account]);
  const server = startServer([...gitea, 'web']);
  const headers = { authorization: `Basic ${btoa('owner:a-password')}`, 'content-type': 'application/json' };
  const api = async (path: string, body?: object): Promise<unknown> => {
    const request = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) };
    return (await fetch(`http://127.0.0.1:${http}/api/v1/${path}`, { headers, ...request })).json();
  };
  const names: string[] = [];
  const use = async (name: string): Promise<void> => {
    await expect.poll(() => api('version')).toHaveProperty('version');
    expect(await api('user/repos', { name })).toMatchObject({ name });
    await api(`repos/owner/${name}/issues`, { title: name });
    names.push(name);
    for (const title of names) expect(await api(`repos/owner/${title}/issues`)).toMatchObject([{ title }]);
  };
  return { ...server, use };
}
