import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { leftBehind, makeFolder, type RunName, removeRun } from '../../chaos/docker/leftovers.ts';

const NAME: RunName = `phxchaos${process.pid}`;
const folders: string[] = [];
afterAll(() => {
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
});

function someFolder(): string {
  const folder = makeFolder(NAME);
  folders.push(folder);
  mkdirSync(join(folder, 'data-1'));
  writeFileSync(join(folder, 'data-1', 'ibdata1'), '');
  return folder;
}

/** Fakes a Docker that has containers, networks and volumes with these names. The command `refuses` fails. */
function docker(names: readonly string[], refuses = '') {
  const removed: string[] = [];
  const run = async (argv: readonly string[]): Promise<string> => {
    const [, what = '', ...rest] = argv;
    if (what === refuses) throw new Error('the daemon is away');
    if (argv.includes('--format')) return names.join('\n');
    removed.push(`${what} ${rest.filter((word) => !word.startsWith('-')).join(' ')}`);
    return '';
  };
  return { removed, run };
}

describe('what a run in containers made', () => {
  it('is found once its process is gone, by its folder', () => {
    const all = ['phxchaos12-aB3', 'phxgroup13-x', 'phxchaos14-x', 'phx-chaos-x', 'phxchaos-1', 'other'];
    expect(leftBehind(all, (pid) => pid === 14)).toEqual([
      { name: 'phxchaos12', folder: 'phxchaos12-aB3' },
      { name: 'phxgroup13', folder: 'phxgroup13-x' },
    ]);
    const own = basename(someFolder());
    expect(leftBehind([own], () => false)).toEqual([{ name: NAME, folder: own }]);
  });

  it('is removed, and nothing of other runs is', async () => {
    const folder = someFolder();
    const { removed, run } = docker([`${NAME}-node1-1`, `${NAME}0-node1-1`, `${NAME}_phxsql`, 'other', NAME]);
    await removeRun(NAME, folder, () => {}, run);
    const own = `${NAME}-node1-1 ${NAME}_phxsql ${NAME}`;
    expect(removed).toEqual([`rm ${own}`, `network rm ${own}`, `volume rm ${own}`]);
    expect(existsSync(folder)).toBe(false);
  });

  it('keeps its files while its containers run', async () => {
    const folder = someFolder();
    const said: string[] = [];
    await removeRun(NAME, folder, (line) => said.push(line), docker([`${NAME}-node1-1`], 'rm').run);
    expect(existsSync(join(folder, 'data-1', 'ibdata1'))).toBe(true);
    expect(said).toEqual([`${NAME} is not removed, its files are in ${folder}: the daemon is away`]);
    await removeRun(NAME, folder, () => {}, docker([]).run);
    expect(existsSync(folder)).toBe(false);
  });
});
