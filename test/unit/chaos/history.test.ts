import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { afterAll, describe, expect, it } from 'vitest';
import { PhxError } from '../../../base/errors.ts';
import { Judge } from '../../../chaos/checkers/judge.ts';
import type { Operation } from '../../../chaos/history/event.ts';
import { listenTo, readHistory } from '../../../chaos/history/read.ts';
import { HistoryWriter } from '../../../chaos/history/write.ts';
import { judgeFile } from './judge-file.ts';

const HEADER = '{"type":"history","version":1,"seed":1,"target":"test","startedAt":"2026-11-30T00:00:00Z"}';
const event = (type: string, process: number, time: number, more: object = {}): string =>
  JSON.stringify({ type, process, time, workload: 'register', f: 'write', value: [1, process], port: 'rw:1', ...more });

async function operationsOf(lines: readonly string[]): Promise<Operation[]> {
  const heard: Operation[] = [];
  await listenTo([HEADER, ...lines], { operation: (operation) => heard.push(operation) });
  return heard;
}

describe('a history', () => {
  it('pairs each invocation with its completion', async () => {
    const [first, second, third] = await operationsOf([
      event('invoke', 1, 10),
      event('invoke', 2, 11),
      event('info', 2, 20, { error: 'lost' }),
      '{"type":"fault","time":21,"id":1,"kind":"kill-node","phase":"begin","detail":"node 1"}',
      '{"type":"something of a later version"}',
      event('ok', 1, 30, { value: [1, 7] }),
      event('invoke', 1, 40),
    ]);
    expect(first).toMatchObject({
      process: 2,
      outcome: 'info',
      completed: Number.POSITIVE_INFINITY,
      noticed: 20,
      error: 'lost',
    });
    expect(second).toMatchObject({
      process: 1,
      outcome: 'ok',
      invoked: 10,
      completed: 30,
      input: [1, 1],
      output: [1, 7],
    });
    expect(third).toMatchObject({ process: 1, outcome: 'info', invoked: 40, noticed: Number.POSITIVE_INFINITY });
  });

  it.each<readonly [string, readonly string[]]>([
    [
      'line 3: process 1 begins an operation before its previous one has ended',
      [event('invoke', 1, 1), event('invoke', 1, 2)],
    ],
    ['line 2: process 1 ends an operation that it never began', [event('ok', 1, 1)]],
    [
      'line 4: process 1 continues after an operation with an unknown outcome',
      [event('invoke', 1, 1), event('info', 1, 2), event('invoke', 1, 3)],
    ],
    ['line 3: process 1 ends an operation before its start time', [event('invoke', 1, 5), event('ok', 1, 2)]],
    [
      'line 3: process 1 began register write and ends register read',
      [event('invoke', 1, 5), event('ok', 1, 7, { f: 'read' })],
    ],
    ['line 2: not JSON', ['{"type":', event('invoke', 1, 1)]],
    ['line 2: time is not', [event('invoke', 1, -1)]],
    ['line 2: process is not', [event('invoke', 0.5, 1)]],
    ['line 2: phase is not', ['{"type":"fault","time":21,"id":1,"kind":"x","phase":"middle","detail":""}']],
    ['line 2: not an object', ['7']],
  ])('refuses it: %s', async (message, lines) => {
    await expect(operationsOf(lines)).rejects.toThrow(message);
  });

  it('is refused without a header, or empty', async () => {
    await expect(listenTo([event('invoke', 1, 1)], {})).rejects.toThrow('the header is missing');
    await expect(listenTo([], {})).rejects.toThrow('empty');
    await expect(listenTo([HEADER.replace('1', '9')], {})).rejects.toThrow('version');
  });

  it('may end in half a line, because its writer was killed', async () => {
    expect(await operationsOf([event('invoke', 1, 1), event('ok', 1, 2).slice(0, 30)])).toMatchObject([
      { outcome: 'info' },
    ]);
  });

  it('of arbitrary bytes is either read, or refused with the line number', async () => {
    const lines = [event('invoke', 1, 10), event('ok', 1, 20), event('invoke', 2, 30), event('fail', 2, 31)];
    const text = [HEADER, ...lines].join('\n');
    await fc.assert(
      fc.asyncProperty(fc.nat(text.length - 1), fc.string({ maxLength: 4 }), fc.nat(6), async (at, put, cut) => {
        const damaged = text.slice(0, at) + put + text.slice(at + cut);
        const judge = new Judge();
        try {
          await listenTo(damaged.split('\n'), { operation: (operation) => judge.add(operation) });
          judge.finish();
        } catch (error) {
          expect(error).toBeInstanceOf(PhxError);
          expect((error as PhxError).code).toBe('CONFIG_INVALID');
        }
      }),
      { numRuns: 2000 },
    );
  });
});

describe('a history on disk', () => {
  const dir = mkdtempSync(join(tmpdir(), 'phx-history-'));
  afterAll(() => rmSync(dir, { recursive: true, force: true }));

  it('is what was written, plain or gzipped, and judged', async () => {
    const file = join(dir, 'history.jsonl');
    const heard: string[] = [];
    const writer = new HistoryWriter(file, { seed: 3, target: 'test', startedAt: 'now' }, ({ type }) =>
      heard.push(type),
    );
    const shared = { process: 1, workload: 'register', f: 'write', value: [1, 2], port: 'rw:1' };
    writer.write({ type: 'invoke', time: writer.now(), ...shared });
    writer.write({ type: 'ok', time: writer.now(), ...shared });
    writer.write({ type: 'invoke', time: writer.now(), ...shared, f: 'read', value: [1, null] });
    writer.write({ type: 'ok', time: writer.now(), ...shared, f: 'read', value: [1, 3] });
    await writer.close();
    expect(heard).toEqual(['history', 'invoke', 'ok', 'invoke', 'ok']);
    const zipped = `${file}.gz`;
    writeFileSync(zipped, gzipSync(readFileSync(file)));
    for (const each of [file, zipped]) {
      const operations: Operation[] = [];
      await readHistory(each, { operation: (operation) => operations.push(operation) });
      expect(operations).toHaveLength(2);
      expect(await judgeFile(each)).toMatchObject([
        { workload: 'register', valid: false, counts: { 'phantom-read': 1 } },
      ]);
    }
  });

  it('that is missing or is not valid gzip gives an error', async () => {
    await expect(judgeFile(join(dir, 'none'))).rejects.toThrow('ENOENT');
    await expect(judgeFile(join(dir, 'none.gz'))).rejects.toThrow('ENOENT');
    writeFileSync(join(dir, 'bad.gz'), 'not gzip');
    await expect(judgeFile(join(dir, 'bad.gz'))).rejects.toThrow();
  });
});
