import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { claimServerUuid } from '../../../../../agent/host/datadir/server-uuid.ts';
import { markUnsynced } from '../../../../../agent/host/datadir/unsynced-binlog.ts';
import { switchOff } from '../../../../../base/rules.ts';
import { readBinlogIndex } from '../../../../../mysqld/host/files/binlog-files.ts';
import { nodePaths } from '../../../../../mysqld/host/files/node-paths.ts';
import { PowerCutDisk, powerCutUnavailable } from '../../../../support/power-cut/disk.ts';
import { count, FULL, requireInCi } from '../../../../support/tier.ts';

const LIFE = join(import.meta.dirname, 'unsynced-life.ts');
const OLD_UUID = '11111111-1111-1111-1111-111111111111';
const NEW_UUID = 'aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee';
const SYNCS_MAX = 20;

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'phx-unsynced-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

describe.runIf(requireInCi(powerCutUnavailable))('discarding a binlog on a disk that loses its power', () => {
  /** The process dies in place of its n-th sync, and then the power goes. Returns true if it had ended before that. */
  async function loseAt(dieAtSync: number, mercy: 'none' | 'some'): Promise<boolean> {
    using disk = new PowerCutDisk(temporaryFolder());
    const dir = join(disk.root, 'node');
    const paths = nodePaths(dir);
    mkdirSync(paths.datadir, { recursive: true });
    for (const name of ['binlog.000001', 'binlog.000002', 'ibdata1']) writeFileSync(join(paths.datadir, name), name);
    for (const index of [paths.binlogIndex, `${paths.binlogIndex}_crash_safe`]) {
      writeFileSync(index, './binlog.000001\n./binlog.000002\n');
    }
    writeFileSync(paths.autoCnf, `[auto]\nserver-uuid=${OLD_UUID}\n`);
    await markUnsynced(paths);
    const live = (more: NodeJS.ProcessEnv): Promise<unknown[]> =>
      once(fork(LIFE, [dir, NEW_UUID], { env: { ...process.env, ...disk.env, ...more } }), 'exit');

    const [code] = await live({ PHX_POWER_CUT_DIE_AT_SYNC: String(dieAtSync) });
    disk.cut('node', { mercy, seed: dieAtSync });
    expect(await live({})).toEqual([0, null]);

    const where = `sync ${dieAtSync}, ${mercy}`;
    expect(readdirSync(paths.datadir).sort(), where).toEqual(['auto.cnf', 'binlog.index', 'ibdata1']);
    expect((await readBinlogIndex(paths.binlogIndex)).lines, where).toEqual([]);
    expect(readFileSync(paths.autoCnf, 'utf8'), where).toContain(NEW_UUID);
    return code === 0;
  }

  test('the next recovery finishes it, whichever sync was the last', async () => {
    let sync = 1;
    for (; sync < SYNCS_MAX; sync += count(1, 3)) {
      if (FULL) await loseAt(sync, 'some');
      if (await loseAt(sync, 'none')) break;
    }
    expect(sync).toBeGreaterThan(5);
    expect(sync).toBeLessThan(SYNCS_MAX);
  });
});

describe('the server_uuid in auto.cnf', () => {
  async function uuidAfterStarts(text: string | null, nodes: readonly number[]): Promise<string | undefined> {
    const autoCnf = join(temporaryFolder(), 'auto.cnf');
    if (text !== null) writeFileSync(autoCnf, text);
    for (const node of nodes) await claimServerUuid(autoCnf, node, () => NEW_UUID);
    return /^\[auto\]\nserver-uuid=(.*)$/m.exec(readFileSync(autoCnf, 'utf8'))?.[1];
  }
  const byMysqld = `[auto]\nserver-uuid=${OLD_UUID}\n`;

  test('is kept by the node that first starts with it', async () => {
    expect(await uuidAfterStarts(byMysqld, [1, 1])).toBe(OLD_UUID);
  });

  test.each([null, '', '[auto]\nserver-uuid=none\n'])('is made if the file is %j', async (text) => {
    expect(await uuidAfterStarts(text, [1])).toBe(NEW_UUID);
  });

  test('is replaced on a node that the file was copied to', async () => {
    expect(await uuidAfterStarts(byMysqld, [1, 2])).toBe(NEW_UUID);
  });

  test('is shared by two nodes without copied-uuid-is-replaced', async () => {
    onTestFinished(switchOff('copied-uuid-is-replaced'));
    expect(await uuidAfterStarts(byMysqld, [1, 2])).toBe(OLD_UUID);
  });
});
