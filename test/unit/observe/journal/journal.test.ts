import { appendFileSync, mkdtempDisposableSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { EventKind } from '../../../../base/journal.ts';
import { entryText } from '../../../../cli/event-text.ts';
import { plain } from '../../../../cli/output.ts';
import { decodeEntry, encodeEntry, type JournalEntry } from '../../../../observe/journal/entry.ts';
import { JOURNAL_BYTES_MAX, JournalFile, readJournal } from '../../../../observe/journal/journal-file.ts';
import { mergeJournals } from '../../../../observe/journal/merge.ts';

let dir: ReturnType<typeof mkdtempDisposableSync>;
beforeEach(() => {
  dir = mkdtempDisposableSync(join(tmpdir(), 'phxsql-journal-'));
});
afterEach(() => {
  vi.restoreAllMocks();
  dir.remove();
});

const entry = (at: number, node: number, what: string, facts: object = {}, kind: EventKind = 'role'): JournalEntry => ({
  at,
  node,
  process: 'agent',
  pid: 7,
  seq: at,
  kind,
  what,
  facts: facts as JournalEntry['facts'],
});

describe('the journal of a process', () => {
  it('is read back in order, from a given time on, and limited to the newest entries', async () => {
    const clock = { at: 100, wall: () => clock.at };
    const agent = new JournalFile(dir.path, 'agent', 1, clock);
    const supervisor = new JournalFile(dir.path, 'supervisor', 1, clock);
    agent.record('role', 'a', { from: 'x' });
    clock.at = 200;
    supervisor.record('node', 'b', {});
    clock.at = 300;
    agent.record('mysqld', 'c', {});
    const whats = async (since: number, max: number) =>
      (await readJournal(dir.path, since, max)).map(({ what }) => what);
    expect(await whats(0, 10)).toEqual(['a', 'b', 'c']);
    expect(await whats(150, 10)).toEqual(['b', 'c']);
    expect(await whats(0, 1)).toEqual(['c']);
    expect(Object.fromEntries(agent.counts)).toEqual({ role: 1, mysqld: 1 });
  });

  it('is limited in size, and keeps the newest entries', async () => {
    const journal = new JournalFile(dir.path, 'agent', 1, { wall: () => 1 });
    const long = { text: 'x'.repeat(400) };
    const each = encodeEntry({ ...entry(1, 1, 'e'), facts: long }).length;
    const times = Math.ceil((3 * JOURNAL_BYTES_MAX) / each);
    for (let i = 0; i < times; i += 1) journal.record('role', 'e', long);
    const bytes = readdirSync(join(dir.path, 'journal')).map((name) => statSync(join(dir.path, 'journal', name)).size);
    expect(bytes.length).toBe(2);
    for (const size of bytes) expect(size).toBeLessThan(JOURNAL_BYTES_MAX + 2 * each);
    const parse = vi.spyOn(JSON, 'parse');
    const newest = await readJournal(dir.path, 0, 3);
    expect(newest.map(({ seq }) => seq)).toEqual([times - 2, times - 1, times]);
    expect(parse, 'what is not wanted is not decoded').toHaveBeenCalledTimes(3);
  });

  it('is continued after a restart, in a file that other users cannot read', async () => {
    new JournalFile(dir.path, 'agent', 1, { wall: () => 1 }).record('role', 'first', {});
    new JournalFile(dir.path, 'agent', 1, { wall: () => 2 }).record('role', 'second', {});
    expect((await readJournal(dir.path, 0, 9)).map(({ what }) => what)).toEqual(['first', 'second']);
    expect(statSync(join(dir.path, 'journal', 'agent.jsonl')).mode & 0o077).toBe(0);
  });

  it('skips lines that are not journal entries', async () => {
    const journal = new JournalFile(dir.path, 'agent', 1, { wall: () => 1 });
    journal.record('role', 'whole', {});
    const path = join(dir.path, 'journal', 'agent.jsonl');
    appendFileSync(path, `${readFileSync(path, 'utf8').slice(0, 30)}\nnull\n{"kind":"of tomorrow"}\n[]\n\0\0\n`);
    journal.record('role', 'after', {});
    expect((await readJournal(dir.path, 0, 9)).map(({ what }) => what)).toEqual(['whole', 'after']);
  });

  it('loses the entry if it cannot be written, but the process continues', async () => {
    const journal = new JournalFile(dir.path, 'agent', 1, { wall: () => 1 });
    dir.remove();
    expect(() => journal.record('role', 'lost', {})).not.toThrow();
    expect(await readJournal(dir.path, 0, 9)).toEqual([]);
  });

  it('keeps each entry on one line, however long its values are', () => {
    const line = encodeEntry({ ...entry(1, 1, 'e'), facts: { reason: `a\nb${'y'.repeat(5000)}` } });
    expect(line.split('\n')).toHaveLength(2);
    expect(line.length).toBeLessThan(800);
    expect(decodeEntry(line)?.facts['reason']).toMatch(/^a\nby+…$/);
  });
});

describe('the journals of several nodes', () => {
  it('show each decision of the log once, at the earliest time, with the nodes that saw it', () => {
    const elected = 'node 2 was elected for epoch 4';
    const merged = mergeJournals([
      [entry(10, 1, elected, { instance: 7 }), entry(30, 1, 'role')],
      [entry(9, 2, elected, { instance: 7 })],
      [entry(90, 3, elected, { instance: 7 }), entry(12, 3, 'other', { instance: 8 })],
    ]);
    expect(merged.map(({ at, what, nodes }) => [at, what, nodes])).toEqual([
      [9, elected, [1, 2, 3]],
      [12, 'other', [3]],
      [30, 'role', [1]],
    ]);
  });

  it('show an entry that was read twice only once, but keep different entries of the same moment', () => {
    const once = entry(5, 1, 'e');
    const merged = mergeJournals([[once, { ...once, seq: 6 }], [once]]);
    expect(merged).toHaveLength(2);
  });

  it('are printed with one line for each entry', () => {
    const [merged] = mergeJournals([[entry(0, 1, 'role', { from: 'replica', to: 'master', reason: 'a "b"' })]]);
    expect(entryText(merged!, plain)).toBe(
      '1970-01-01 00:00:00.000Z  node 1      role         replica -> master  reason="a \\"b\\""',
    );
  });
});
