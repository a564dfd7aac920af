import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { refusesSetting } from '../../../agent/recovery/start-failure.ts';
import { dyingWithUs, runCommand } from '../../../base/system/run-command.ts';
import { complaintIn } from '../../../mysqld/host/offline/mysqld-complaint.ts';
import { mysqldEnv } from '../../../mysqld/mysqld-command.ts';
import { testMysqlInstall } from '../../support/mysqld.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { FULL } from '../../support/tier.ts';

describe.runIf(FULL)("mysqld's reason for not starting", () => {
  let home: string;
  let datadir: string;
  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'phx-refused-'));
    ({ datadir } = await PlainServer.make(home));
  });
  afterAll(() => rmSync(home, { recursive: true, force: true }));

  async function complaintWith(...settings: string[]): Promise<string> {
    const { command, baseArgs } = testMysqlInstall();
    const log = join(home, 'error.log');
    writeFileSync(log, '');
    const own = [
      `--datadir=${datadir}`,
      `--socket=${home}/s`,
      `--log-error=${log}`,
      '--skip-networking',
      '--secure-file-priv=NULL',
      '--mysqlx=OFF',
    ];
    const user = process.getuid?.() === 0 ? ['--user=root'] : [];
    const argv = [...command, '--no-defaults', ...baseArgs, ...user, ...own, '--innodb-redo-log-capacity=32M'];
    const { stderr } = await runCommand(dyingWithUs([...argv, ...settings]), {
      env: mysqldEnv(process.env),
      timeoutMs: 60_000,
    });
    appendFileSync(log, stderr);
    return complaintIn(readFileSync(log, 'utf8'));
  }

  test.each([
    '--lower-case-table-names=1',
    '--innodb-page-size=8192',
    '--innodb-data-file-path=ibdata1:64M',
    '--innodb-data-file-path=ibdata1:64M:autoextend',
    '--max-conections=500',
    '--transaction-isolation=none',
    '--secure-file-priv=/no/such/folder',
  ])('is a setting with %s', async (setting) => {
    const complaint = await complaintWith(setting);
    expect([complaint, refusesSetting(complaint)]).toEqual([complaint, true]);
  });

  test.each(['mysql.ibd', 'ibdata1'])('is not blamed on a setting if %s is damaged', async (file) => {
    const path = join(datadir, file);
    const sound = readFileSync(path);
    writeFileSync(path, Buffer.alloc(sound.length, 0x5a));
    const complaint = await complaintWith();
    writeFileSync(path, sound);
    expect(complaint).not.toBe('');
    expect([complaint, refusesSetting(complaint)]).toEqual([complaint, false]);
  });
});
