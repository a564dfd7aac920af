// Types the commands of the pages for developers. documents.test.ts checks that the script and the pages agree.

import { test, vi } from 'vitest';
import { findRouter } from '../../bench/rigs/mysql-router.ts';
import { jars, pythonWith } from '../../clients/install.ts';
import { DEVELOPERS } from './developer-script.ts';
import { aside } from './scripts.ts';
import { IS_ROOT, OWN_INSTALL, ROOT, startHosts } from './typist.ts';

/** The hosts cannot reach Maven Central or PyPI, so this machine installs the benchmarks' clients into their cache. */
async function installClients(cache: string): Promise<void> {
  vi.stubEnv('PHXSQL_CACHE', cache);
  try {
    await Promise.all([jars('java', 'java/pom.xml'), pythonWith('pymysql', 'python/requirements-pymysql.txt')]);
  } finally {
    vi.unstubAllEnvs();
  }
}

test.runIf(IS_ROOT)('the commands that developers run work', async () => {
  const { hosts, copyToCache, checkout, type } = await startHosts('dev');
  copyToCache('dev', (await findRouter(console.log)).root); // The host cannot reach a Debian mirror.
  await installClients(hosts.at('dev', OWN_INSTALL.PHXSQL_CACHE));
  const folder = checkout();
  // The simulator names the commit that it runs, and the benchmarks unpack the release from the history.
  const git = `git init -q && git fetch -q '${ROOT}' HEAD && git reset -q FETCH_HEAD`;
  await type('dev', folder, [aside(git), ...DEVELOPERS]);
});
