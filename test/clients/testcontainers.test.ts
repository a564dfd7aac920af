// testcontainers' MySQL modules start our image as they start the official one.

import { beforeAll, describe, expect, test } from 'vitest';
import { buildImage, dockerMissing, IMAGE } from '../support/compose.ts';
import { canRun } from '../support/tier.ts';
import { runWith } from './applications/site.ts';
import { go, jars, pythonWith, source } from './install.ts';

/** The reaper and the checks would pull images from a registry. */
const OFFLINE = { TESTCONTAINERS_RYUK_DISABLED: 'true', TESTCONTAINERS_CHECKS_DISABLE: 'true' };
/** If the tests themselves run in a container, the libraries would otherwise look for Docker at its default gateway. */
const ON_LOOPBACK = { TESTCONTAINERS_HOST_OVERRIDE: '127.0.0.1', TESTCONTAINERS_CONNECTION_MODE: 'docker_host' };
const own = (file: string): string => `testcontainers/${file}`;

describe.runIf(process.env['PHXSQL_CLIENTS'] !== 'short' && canRun(await dockerMissing()))('testcontainers', () => {
  beforeAll(() => buildImage(), 20 * 60_000);

  test.each([
    ['Python', async () => [...(await pythonWith('testcontainers', own('requirements.txt'))), source(own('start.py'))]],
    ['Java', async () => ['java', '-cp', await jars('testcontainers', own('pom.xml')), source(own('Start.java'))]],
    ['Go', () => go('start.go', 'testcontainers')],
  ])('for %s starts the image', { timeout: 600_000 }, async (_, install) => {
    expect(await runWith([...(await install()), IMAGE], '', { ...OFFLINE, ...ON_LOOPBACK })).toBe('42\n');
  });
});
