// Installs the Zabbix server by its guide. It watches only itself, so it dials nothing but the database.

import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect } from 'vitest';
import { unpackDebian } from '../install.ts';
import { asRoot, type Installed, runWith, type Site, startServer } from './site.ts';

const LIBRARIES = ['libltdl7', 'libodbc2', 'libopenipmi0', 'libpci3', 'libwrap0', 'libsnmp40'];
const UNUSED = ['Pollers', 'PollersUnreachable', 'Trappers', 'Pingers', 'Discoverers', 'HTTPPollers', 'ProxyPollers'];

export async function installZabbix(site: Site): Promise<Installed> {
  const { dir, port, mysql } = site;
  const root = await unpackDebian('zabbix-server-mysql', ...LIBRARIES);
  await asRoot(
    site,
    `CREATE DATABASE zabbix CHARACTER SET utf8mb4 COLLATE utf8mb4_bin; CREATE USER zabbix IDENTIFIED BY 'secret';
     GRANT ALL PRIVILEGES ON zabbix.* TO zabbix; SET GLOBAL log_bin_trust_function_creators = 1`,
  );
  for (const name of ['schema', 'images', 'data']) {
    const sql = gunzipSync(readFileSync(join(root, `usr/share/zabbix-server-mysql/${name}.sql.gz`)));
    await runWith([...mysql, '--default-character-set=utf8mb4', '-uzabbix', 'zabbix'], sql, { MYSQL_PWD: 'secret' });
  }
  await asRoot(site, "UPDATE zabbix.items SET delay = '1s' WHERE key_ = 'zabbix[rcache,buffer,pused]'");
  const settings = [
    ...['DBHost=127.0.0.1', `DBPort=${port}`, 'DBName=zabbix', 'DBUser=zabbix', 'DBPassword=secret'],
    ...[`LogFile=${dir}/log`, `PidFile=${dir}/pid`, `SocketDir=${dir}`, 'AllowRoot=1', 'AllowUnsupportedDBVersions=1'],
    ...UNUSED.map((name) => `Start${name}=0`),
  ];
  writeFileSync(join(dir, 'conf'), settings.join('\n'));
  const LD_LIBRARY_PATH = globSync(join(root, '{usr/,}lib/*-linux-gnu')).join(':');
  const server = startServer([join(root, 'usr/sbin/zabbix_server'), '-f', '-c', join(dir, 'conf')], {
    LD_LIBRARY_PATH,
  });
  const values = async (): Promise<number> => Number(await asRoot(site, 'SELECT COUNT(*) FROM zabbix.history'));
  let stored = 0;
  const use = async (): Promise<void> => {
    const before = await values();
    expect(before).toBeGreaterThanOrEqual(stored);
    await expect.poll(values, { interval: 500 }).toBeGreaterThan(before);
    stored = await values();
  };
  return { ...server, use };
}
