import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { DamageFile } from '../../../agent/host/datadir/damage-file.ts';
import { DamagedData } from '../../../agent/recovery/damaged-data.ts';
import type { AgentContext } from '../../../agent/shared/context.ts';
import { marked } from '../../../base/check/damage.ts';
import { silentLogger } from '../../../base/ports.ts';
import { damageIn, withLogged } from '../../../mysqld/damage/damage-notes.ts';
import { rotateLog } from '../../../node/log-rotation.ts';
import { HandClock } from '../../support/fakes/hand-clock.ts';

const AT = '2026-01-01T00:00:00.000000Z 9';
const corrupt = (space: number): string =>
  `${AT} [ERROR] [MY-011906] [InnoDB] Database page corruption on disk or a failed file read of page [page id: space=${space}, page number=4]. You may have to recover from a backup.\n`;

it("notes a corrupt page and a crash in the check, but not a client's crash or a quoted message", () => {
  const table = { schema: '订单', name: 'a */ b' };
  const log = [
    corrupt(3).repeat(100),
    `${AT} [ERROR] [MY-010584] [Repl] Duplicate entry '${corrupt(4)}`,
    'Query (55558184aae0): SELECT * FROM s.t',
    `Query (55558184aae0): ${marked(table, 'SELECT 1')}`,
    `${AT} [Warning] [MY-012351] [InnoDB] Tablespace 5, name 'a/gone', file './a/gone.ibd' is missing!`,
    `${AT} [ERROR] [MY-012224] [InnoDB] Checksum mismatch in datafile: ./a/hdr.ibd, Space ID:6, Flags: 16417.`,
  ].join('\n');
  const notes = withLogged([], log);
  expect(notes.map(({ kind, space }) => `${kind} ${space}`)).toEqual(['page 3', 'crash null', 'file 5', 'file 6']);
  expect(withLogged(notes, log)).toEqual(notes);
  expect(damageIn(notes)).toEqual([
    { schema: '', name: 'tablespace 3', why: 'page 4 is corrupt' },
    { ...table, why: 'mysqld crashed while reading it' },
  ]);
});

it('follows the log through half a line and a rotation, and keeps the notes for as long as the data', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'phx-damage-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const paths = { damage: join(dir, 'notes'), errorLog: join(dir, 'mysqld.log') };
  const file = new DamageFile(paths, silentLogger);
  const spaces = async (of = file) => (await of.update()).map(({ space }) => space);
  writeFileSync(paths.errorLog, corrupt(1).repeat(3));
  expect(await spaces()).toEqual([]);
  appendFileSync(paths.errorLog, corrupt(2).slice(0, 80));
  expect(await spaces()).toEqual([]);
  appendFileSync(paths.errorLog, corrupt(2).slice(80));
  await rotateLog(paths.errorLog, 1);
  appendFileSync(paths.errorLog, corrupt(3));
  expect(await spaces()).toEqual([2, 3]);
  expect(await spaces(new DamageFile(paths, silentLogger))).toEqual([2, 3]);
  appendFileSync(paths.errorLog, corrupt(4));
  rmSync(paths.damage);
  await file.forget();
  expect(await spaces()).toEqual([]);
});

it('tries a refused re-clone again, but does not clone twice for the same table', async () => {
  const context = { clock: new HandClock(), views: { view: { replaceDamaged: 'it cannot read s.t' } } };
  const answers = [{ kind: 'refused', text: 'there is no donor' } as const, null, null];
  const data = new DamagedData(context as unknown as AgentContext, {
    replaceCrashing: async () => answers.shift() ?? null,
  });
  await data.replace();
  expect([data.refusal, data.isDue]).toEqual(['there is no donor', false]);
  await data.replace();
  expect(data.refusal).toBe('');
  await data.replace();
  expect(data.refusal).toContain('a fresh copy is damaged in the same table');
  expect(answers).toHaveLength(1);
});
