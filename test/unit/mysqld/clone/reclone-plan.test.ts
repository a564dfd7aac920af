import { describe, expect, test } from 'vitest';
import { chooseDonor, type DonorQuestion, type PolledNode, sameSeries } from '../../../../mysqld/clone/clone-donor.ts';
import {
  COPY_BYTES_MORE,
  type DataFacts,
  describeProgress,
  dispose,
  pauseAfter,
  type RecloneJournal,
  stallMs,
} from '../../../../mysqld/clone/reclone-plan.ts';
import { progressOf } from '../../../../mysqld/host/clone/local-clone.ts';
import { parseJournal } from '../../../../mysqld/host/files/reclone-journal.ts';
import type { AgentReport } from '../../../../proto/binlogsvr-types.ts';
import { without } from '../../../script/steps.ts';

const U = '11111111-1111-1111-1111-111111111111';
const GiB = 1024 ** 3;

function polledNode(
  node: number,
  executed: string,
  executedIndex: number,
  more: Partial<AgentReport> = {},
): PolledNode {
  const agent = {
    role: 'replica',
    servingReads: true,
    mysqldPid: 40 + node,
    mysqlVersion: '9.7.4',
    gtidExecuted: executed,
    ...more,
  } as AgentReport;
  return { node, host: `h${node}`, port: 11111, answer: { agent, logSet: `${U}:1-100`, executedIndex }, error: '' };
}
const master = (node: number, executed: string, index: number): PolledNode =>
  polledNode(node, executed, index, { role: 'master', servingReads: false, servingWrites: true });

const ask = (polled: readonly PolledNode[], more: Partial<DonorQuestion> = {}) =>
  chooseDonor({ polled, mysqlVersion: '9.7.4', purged: `${U}:1-50`, holdsData: true, failures: new Map(), ...more });

describe('the choice of a donor', () => {
  test('for an automatic repair passes over an unproved replica, unless repair-copies-proved-data is off', () => {
    const polled = [master(1, `${U}:1-100`, 100), polledNode(2, `${U}:1-100`, 100)];
    const more = { terms: { mayDiffer: true, isAutomatic: true }, trust: { suspects: [], unlike: [], unproved: [2] } };
    expect(ask(polled, more).donor?.node).toBe(1);
    without('repair-copies-proved-data');
    expect(ask(polled, more).donor?.node).toBe(2);
  });

  test('prefers the most up-to-date replica, and takes the master only if there is none', () => {
    const polled = [master(1, `${U}:1-100`, 100), polledNode(2, `${U}:1-90`, 90), polledNode(3, `${U}:1-95`, 95)];
    expect(ask(polled).donor).toEqual({
      node: 3,
      host: 'h3',
      port: 11111,
      master: false,
      gtidExecuted: `${U}:1-95`,
      mysqldPid: 43,
      skipped: '',
    });
    expect(ask(polled.slice(0, 1)).donor).toMatchObject({ node: 1, master: true });
  });

  test('takes a node in maintenance last, because its data may be the reason for that', () => {
    const resting = (each: PolledNode): PolledNode =>
      each.answer === null ? each : { ...each, answer: { ...each.answer, maintenance: true } };
    const replica = resting(polledNode(3, `${U}:1-100`, 100));
    expect(ask([master(1, `${U}:1-100`, 100), replica]).donor?.node).toBe(1);
    expect(ask([replica, polledNode(2, `${U}:1-90`, 90)]).donor?.node).toBe(2);
    expect(ask([replica]).donor?.node).toBe(3);
  });

  test('puts a donor that has failed behind the others, and a replica that has failed twice behind the master', () => {
    const polled = [master(1, `${U}:1-100`, 100), polledNode(2, `${U}:1-90`, 90), polledNode(3, `${U}:1-95`, 95)];
    const chosen = (failures: readonly [number, number][]) => ask(polled, { failures: new Map(failures) }).donor?.node;
    expect(chosen([[3, 1]])).toBe(2);
    expect(
      chosen([
        [3, 1],
        [2, 1],
      ]),
    ).toBe(3);
    expect(
      chosen([
        [3, 3],
        [2, 3],
      ]),
    ).toBe(1);
    expect(
      chosen([
        [3, 3],
        [2, 3],
        [1, 2],
      ]),
    ).toBe(3);
  });

  test.each<[string, PolledNode, RegExp]>([
    ['dead', { node: 2, host: 'h', port: 1, answer: null, error: 'refused' }, /cannot be asked \(refused\)/],
    [
      'agent gone',
      { ...polledNode(2, '', 1), answer: { agent: null, logSet: '', executedIndex: 0 } },
      /does not report/,
    ],
    ['not healthy', polledNode(2, `${U}:1-90`, 90, { servingReads: false }), /not healthy \(replica\)/],
    ['diverged', polledNode(2, `${U}:1-90`, 90, { role: 'failed', servingReads: false }), /not healthy \(failed\)/],
    ['another series', polledNode(2, `${U}:1-90`, 90, { mysqlVersion: '8.4.3' }), /cannot clone/],
    ['of an old agent', polledNode(2, `${U}:1-90`, 90, { mysqlVersion: '' }), /unknown version/],
    ['lacks what was purged', polledNode(2, `${U}:1-49`, 49), /lacks transactions that were purged from the log/],
    ['executed more than its log', polledNode(2, `${U}:1-101`, 101), /transactions that are not in its log/],
  ])('refuses a node that is %s', (_, one, why) => {
    const { donor, refusal } = ask([one]);
    expect(donor).toBeNull();
    expect(refusal).toMatch(why);
  });

  test('finds no donor for a node with data if no other node has executed anything', () => {
    const polled = [polledNode(2, '', 0)];
    expect(ask(polled, { purged: '' }).donor).toBeNull();
    expect(ask(polled, { purged: '', holdsData: false }).donor).toMatchObject({ node: 2 });
    expect(ask([]).refusal).toBe('there is no other node');
  });

  test('requires the same release series, and before 8.0.37 the same version', () => {
    expect(sameSeries('9.7.4', '9.7.1')).toBe(true);
    expect(sameSeries('8.4.3', '8.4.0')).toBe(true);
    expect(sameSeries('8.4.3', '8.0.40')).toBe(false);
    expect(sameSeries('8.0.36', '8.0.36')).toBe(true);
    expect(sameSeries('8.0.36', '8.0.37')).toBe(false);
    expect(sameSeries('8.0.40', '8.0.37')).toBe(true);
  });
});

describe('what becomes of the old data', () => {
  const facts = (more: Partial<DataFacts> = {}): DataFacts => ({
    bytes: GiB,
    freeBytes: 9 * GiB,
    asides: [],
    ...more,
  });
  const tight = facts({ freeBytes: GiB });

  test('diverged data is set aside, and only earlier data that is disposable makes room for it', () => {
    expect(dispose('diverged', 'set-aside', facts())).toEqual({ do: 'set-aside' });
    const beside = (isDisposable: boolean) =>
      dispose('diverged', 'set-aside', { ...tight, asides: [{ bytes: COPY_BYTES_MORE, isDisposable }] });
    expect(beside(true)).toEqual({ do: 'set-aside' });
    expect(beside(false)).toEqual({ do: 'refuse', reason: expect.stringContaining('delete mysql.set-aside-*') });
  });

  test('diverged data is not touched if there is no room for both copies, unless it may be erased', () => {
    expect(dispose('diverged', 'set-aside', tight)).toMatchObject({
      do: 'refuse',
      reason: expect.stringMatching(/1\.0 GiB free, 1\.5 GiB/),
    });
    expect(dispose('diverged', 'erase', tight)).toEqual({ do: 'erase' });
  });

  test('no data is touched while a setting would make the clone fail', () => {
    expect(dispose('diverged', 'erase', facts({ obstacle: 'a setting' }))).toEqual({
      do: 'refuse',
      reason: 'a setting',
    });
  });

  test('data that is merely behind is kept only while there is room, and empty data is erased', () => {
    expect(dispose('behind', 'set-aside', facts())).toEqual({ do: 'set-aside' });
    expect(dispose('behind', 'set-aside', tight)).toEqual({ do: 'erase' });
    // What was set aside before may be diverged data, which is worth more.
    expect(dispose('behind', 'set-aside', facts({ asides: [{ bytes: 1, isDisposable: false }] }))).toEqual({
      do: 'erase',
    });
    expect(dispose('empty', 'set-aside', facts())).toEqual({ do: 'erase' });
    expect(dispose('diverged', 'set-aside', facts({ bytes: 0 }))).toEqual({ do: 'erase' });
  });
});

describe('the progress of a clone', () => {
  const row = (stage: string, state: string, estimate: number, data: number) => ({
    stage,
    state,
    estimate: String(estimate),
    data: String(data),
  });

  test('is computed from the rows of clone_progress', () => {
    expect(progressOf([])).toBeNull();
    const rows = [
      row('DROP DATA', 'Completed', 0, 0),
      row('FILE COPY', 'In Progress', 3 * GiB, GiB),
      row('PAGE COPY', 'Not Started', 0, 0),
    ];
    expect(progressOf(rows)).toEqual({ stage: 'FILE COPY', doneBytes: GiB, estimateBytes: 3 * GiB });
    expect(progressOf([row('DROP DATA', 'Completed', 0, 0)])?.stage).toBe('DROP DATA');
  });

  test('is described in words', () => {
    const at = (stage: string, doneBytes: number) =>
      describeProgress({ node: 2 }, { stage, doneBytes, estimateBytes: 2.8 * GiB }, 10_000);
    expect(at('FILE COPY', 1.4 * GiB)).toBe('clones from node 2: 50 % (1.4 of 2.8 GiB), about 10 s left');
    expect(describeProgress({ node: 3 }, { stage: 'FILE COPY', doneBytes: 7e6, estimateBytes: 7.2e7 }, 2000)).toBe(
      'clones from node 3: 9 % (6.7 of 68.7 MiB), about 19 s left',
    );
    expect(at('FILE COPY', 0)).toBe('clones from node 2: 0 % (0.0 of 2.8 GiB)');
    expect(at('FILE COPY', 0.01 * GiB)).toMatch(/about 47 min left$/);
    expect(at('FILE SYNC', 2.8 * GiB)).toBe('clones from node 2: 100 % (2.8 of 2.8 GiB), file sync');
    expect(describeProgress({ node: 2 }, { stage: '', doneBytes: 0, estimateBytes: 0 }, 5)).toMatch(/begins$/);
  });

  test('may stall for less time with the master as donor, and for longer during local work', () => {
    const stage = (name: string) => ({ stage: name, doneBytes: 1, estimateBytes: 2 });
    expect(stallMs({ master: true }, stage('FILE COPY'))).toBeLessThan(stallMs({ master: false }, stage('FILE COPY')));
    expect(stallMs({ master: true }, stage('FILE SYNC'))).toBeGreaterThan(
      stallMs({ master: false }, stage('PAGE COPY')),
    );
  });
});

test('is retried after pauses that grow up to a limit', () => {
  expect([1, 2, 3, 4, 5, 6, 99].map(pauseAfter)).toEqual([1000, 5000, 15_000, 60_000, 300_000, 300_000, 300_000]);
});

describe('the journal', () => {
  const journal: RecloneJournal = {
    version: 1,
    step: 'aside',
    reason: 'why',
    aside: 'set-aside-20261121T180000Z',
    donor: 2,
    base: `${U}:1-9`,
    attempts: 1,
  };

  test('is read as it was written', () => {
    expect(parseJournal(JSON.stringify(journal), 'x')).toEqual(journal);
  });

  test.each<[string, string]>([
    ['cut', JSON.stringify(journal).slice(0, 40)],
    ['empty', ''],
    ['of a later version', JSON.stringify({ ...journal, version: 2 })],
    ['of no step', JSON.stringify({ ...journal, step: 'erase' })],
    ['with another folder', JSON.stringify({ ...journal, aside: '../../home' })],
    ['null', 'null'],
  ])('is refused if it is invalid: %s', (_, text) => {
    expect(() => parseJournal(text, '/n/run/reprovision.json')).toThrow(
      /reprovision\.json: it is not a valid re-clone journal/,
    );
  });
});

test('erases nothing for a copy that would not fit, and counts the log as room', () => {
  const facts = { bytes: 2 ** 30, freeBytes: 2 ** 30, asides: [] };
  const refusal = { do: 'refuse', reason: expect.stringContaining('would not fit') };
  expect(dispose('behind', 'erase', facts, 2 ** 31)).toEqual(refusal);
  expect(dispose('behind', 'set-aside', { ...facts, logBytes: 2 ** 30 }, 2 ** 31)).toEqual({ do: 'erase' });
});
