import { describe, expect, it } from 'vitest';
import { BankChecker } from '../../../../chaos/checkers/bank.ts';
import { InsertsChecker } from '../../../../chaos/checkers/inserts.ts';
import { hasNumber, isRanges, toRanges } from '../../../../chaos/checkers/ranges.ts';
import { SchemaChecker } from '../../../../chaos/checkers/schema.ts';
import { SessionChecker } from '../../../../chaos/checkers/session.ts';
import { TablesChecker } from '../../../../chaos/checkers/tables.ts';
import { type Given, judge, violations } from './build.ts';

type Case = readonly [name: string, history: readonly Given[], violations: readonly string[]];
const info: Partial<Given> = { outcome: 'info' };
const fail: Partial<Given> = { outcome: 'fail' };
const ro: Partial<Given> = { port: 'ro:2' };

describe('the bank', () => {
  const open: Given = { f: 'open', value: [3, 10] };
  const read = (...value: number[]): Given => ({ f: 'read', value: null, output: value });
  it.each<Case>([
    ['moves money', [open, read(10, 10, 10), { f: 'transfer', value: [0, 1, 5] }, read(5, 15, 10)], []],
    ['loses money', [open, read(5, 10, 10)], ['wrong-total']],
    ['makes money', [open, read(10, 10, 15)], ['wrong-total']],
    ['loses an account', [open, read(10, 20)], ['wrong-accounts']],
    ['is overdrawn', [open, read(-5, 25, 10)], ['negative-balance']],
    ['was never opened', [read(1)], ['no-accounts']],
    ['is not asked successfully', [open, { ...read(1, 2, 3), ...info }], []],
  ])('%s', (_, history, expected) => {
    expect(violations(judge(new BankChecker('test'), history))).toEqual(expected);
  });
});

describe('inserts', () => {
  const insert = (n: number, more: Partial<Given> = {}): Given => ({ f: 'insert', value: [1, n], ...more });
  const final = (rows: Record<string, unknown>, more: Partial<Given> = {}): Given => ({
    f: 'final',
    value: null,
    output: rows,
    port: 'node:1',
    ...more,
  });
  const read = (floor: number, ranges: unknown, more: Partial<Given> = {}): Given => ({
    f: 'read',
    value: [1, floor],
    output: [1, floor, ranges],
    ...more,
  });
  it.each<Case>([
    ['are all there', [insert(1), insert(2), final({ 1: [[1, 2]] })], []],
    [
      'unknown ones may be there',
      [insert(1), insert(2, info), final({ 1: [[1, 2]] }), final({ 1: [[1, 2]] }, { port: 'node:2' })],
      [],
    ],
    ['or not', [insert(1), insert(2, info), final({ 1: [[1, 1]] }), final({ 1: [[1, 1]] }, { port: 'node:2' })], []],
    [
      'but not on one node only',
      [insert(1), insert(2, info), final({ 1: [[1, 2]] }), final({ 1: [[1, 1]] }, { port: 'node:2' })],
      ['diverged'],
    ],
    [
      'one is lost',
      [insert(1), insert(2), final({ 1: [[1, 2]] }), final({ 1: [[1, 1]] }, { port: 'node:2' })],
      ['lost-write'],
    ],
    ['all are lost', [insert(1), final({})], ['lost-write']],
    ['a failed one is there', [insert(1, fail), final({ 1: [[1, 1]] })], ['aborted-read']],
    ['nobody wrote it', [insert(1), final({ 1: [[1, 2]] })], ['phantom-row']],
    ['of a client that is none', [insert(1), final({ 1: [[1, 1]], 9: [[4, 4]] })], ['phantom-row']],
    [
      'read while they are written',
      [insert(1), read(0, [[1, 1]]), insert(2), read(1, [[2, 2]]), final({ 1: [[1, 2]] })],
      [],
    ],
    ['a stale read', [insert(1), insert(2), read(0, [[1, 1]]), final({ 1: [[1, 2]] })], ['stale-read']],
    [
      'a stale read through a statement-aware port',
      [insert(1), insert(2), read(0, [[1, 1]], { port: 'third:2' }), final({ 1: [[1, 2]] })],
      ['stale-read'],
    ],
    [
      'a stale read on a replica is no violation',
      [insert(1), insert(2), read(0, [[1, 1]], ro), final({ 1: [[1, 2]] })],
      [],
    ],
    [
      'a replica shows the later without the earlier',
      [insert(1), insert(2), read(0, [[2, 2]], ro), final({ 1: [[1, 2]] })],
      ['gap'],
    ],
    ['seen before it was written', [read(0, [[1, 1]], ro), insert(1), final({ 1: [[1, 1]] })], ['phantom-row']],
  ])('%s', (_, history, expected) => {
    const verdict = judge(new InsertsChecker('test'), history);
    expect(violations(verdict)).toEqual(expected);
    expect(verdict.valid).toBe(expected.length === 0);
  });
  it('without a final read nothing is proven', () => {
    expect(judge(new InsertsChecker('test'), [insert(1)]).valid).toBe(null);
  });
  it.each([
    [{ 1: [[2, 1]] }],
    [{ x: [] }],
    [[1]],
    [null],
    [
      {
        1: [
          [1, 2],
          [2, 3],
        ],
      },
    ],
  ])('refuses %j', (rows) => {
    expect(() => judge(new InsertsChecker('test'), [final(rows as Record<string, unknown>)])).toThrow(/judge history/);
  });
});

describe('ranges', () => {
  it('are what they were made of', () => {
    const ranges = toRanges([1, 2, 3, 5, 9, 10]);
    expect(ranges).toEqual([
      [1, 3],
      [5, 5],
      [9, 10],
    ]);
    expect(isRanges(ranges)).toBe(true);
    expect([0, 1, 3, 4, 5, 6, 9, 10, 11].filter((n) => hasNumber(ranges, n))).toEqual([1, 3, 5, 9, 10]);
  });
});

describe('sessions', () => {
  const write = (n: number, more: Partial<Given> = {}): Given => ({
    f: 'write',
    value: [1, n],
    process: 1,
    port: 'third:1',
    ...more,
  });
  const read = (n: number, more: Partial<Given> = {}): Given => ({
    f: 'read',
    value: [1],
    output: [1, n],
    process: 1,
    port: 'third:1',
    ...more,
  });
  it.each<Case>([
    ['see what they wrote', [write(1), read(1), write(2), read(2)], []],
    ['go back', [write(1, { process: 9 }), write(2, { process: 9 }), read(2), read(1)], ['non-monotonic-read']],
    ['do not see what they wrote', [write(1), read(0)], ['own-write-unseen']],
    ['a read-only port need not show what was written', [write(1), read(0, ro)], []],
    ['a read-only port goes back', [write(1), write(2), read(2, ro), read(1, ro)], ['non-monotonic-read']],
    ['another session may be behind', [write(1), read(1), read(0, { process: 2 })], []],
    ['an unknown write may be seen later', [write(1, { ...info, process: 3 }), read(0), read(1)], []],
    ['a failed write is seen', [write(1, fail), read(1)], ['aborted-read']],
    ['nobody wrote it', [read(4)], ['phantom-read']],
  ])('%s', (_, history, expected) => {
    expect(violations(judge(new SessionChecker('test'), history))).toEqual(expected);
  });

  it.each([
    ['master', null],
    ['slave', true],
  ])('a third port whose reads a %s answered: valid is %s', (server, valid) => {
    expect(judge(new SessionChecker('test'), [write(1), read(1, { output: [1, 1, server] })]).valid).toBe(valid);
  });
});

describe('tables', () => {
  const final = (node: number, tables: object, executed = 'x:1-9'): Given => ({
    f: 'final',
    value: null,
    output: { executed, tables },
    port: `node:${node}`,
  });
  const bank = { bank: 17, registers: 4 };
  it.each<readonly [...Case, valid: boolean | null]>([
    ['are the same', [final(1, bank), final(2, bank)], [], true],
    ['differ in a row', [final(1, bank), final(2, { ...bank, registers: 5 })], ['diverged'], false],
    ['are not all there', [final(1, bank), final(2, { bank: 17 })], ['diverged'], false],
    ['were written to meanwhile', [final(1, bank), final(2, { ...bank, bank: 18 }, 'x:1-10')], [], null],
    ['are none', [final(1, {}), final(2, {})], [], null],
    ['cannot be read', [final(1, { bank: null }), final(2, { bank: null })], [], null],
    [
      'were written to meanwhile, and asked for again',
      [final(1, bank), final(2, { bank: 1 }, 'y'), final(1, { bank: 1 }, 'y'), final(2, { bank: 1 }, 'y')],
      [],
      true,
    ],
  ])('%s', (_, history, expected, valid) => {
    const verdict = judge(new TablesChecker('test'), history);
    expect(violations(verdict)).toEqual(expected);
    expect(verdict.valid).toBe(valid);
  });
  it.each([null, 7, { executed: '' }, { executed: '', tables: null }])('refuses %j', (output) => {
    const given: Given = { f: 'final', value: output };
    expect(() => judge(new TablesChecker('test'), [given])).toThrow(/judge history/);
  });
});

describe('table definitions', () => {
  const ddl = (f: string, ...value: string[]): Given => ({ f, value });
  const read = (columns: string[] | null, more: Partial<Given> = {}): Given => ({
    f: 'read',
    value: ['t'],
    output: ['t', columns],
    ...more,
  });
  const final = (columns: string[] | null, port: string): Given => ({ ...read(columns), f: 'final', port });
  it.each<Case>([
    [
      'change and are seen',
      [
        ddl('create', 't'),
        ddl('add', 't', 'a'),
        read(['id', 'a']),
        ddl('remove', 't', 'a'),
        read(['id']),
        ddl('drop', 't'),
        read(null),
      ],
      [],
    ],
    [
      'an unknown change may have been done',
      [ddl('create', 't'), { ...ddl('add', 't', 'a'), ...info }, read(['id', 'a'])],
      [],
    ],
    ['or not', [ddl('create', 't'), { ...ddl('add', 't', 'a'), ...info }, read(['id']), final(['id'], 'node:1')], []],
    [
      'but not undone',
      [ddl('create', 't'), { ...ddl('add', 't', 'a'), ...info }, read(['id', 'a']), read(['id'])],
      ['not-linearizable'],
    ],
    [
      'an acknowledged change is gone',
      [ddl('create', 't'), ddl('add', 't', 'a'), final(['id'], 'node:1')],
      ['not-linearizable'],
    ],
    [
      'nodes differ',
      [ddl('create', 't'), { ...ddl('add', 't', 'a'), ...info }, final(['id'], 'node:1'), final(['id', 'a'], 'node:2')],
      ['diverged'],
    ],
    ['a replica shows what nobody made', [ddl('create', 't'), read(['id', 'z'], ro)], ['phantom-column']],
    ['a replica may be behind', [ddl('create', 't'), ddl('add', 't', 'a'), read(['id'], ro)], []],
    ['created twice', [ddl('create', 't'), ddl('create', 't')], ['not-linearizable']],
  ])('%s', (_, history, expected) => {
    expect(violations(judge(new SchemaChecker('test'), history))).toEqual(expected);
  });
});
