import { expect, it } from 'vitest';
import { describeApplierError } from '../../../../base/text/applier-text.ts';
import { packReport, REPORT_BYTES_MAX } from '../../../../observe/report/archive.ts';
import { OMITTED, ReportFilter } from '../../../../observe/report/report-filter.ts';
import { ownVocabulary } from '../../../../observe/report/vocabulary.ts';

const { texts, names } = ownVocabulary();
const filter = new ReportFilter({ names, texts: [...texts, "Duplicate entry '", "' for key '"] });
const HEADER = '2026-01-31T14:00:00.123456Z 12 [ERROR] [MY-010584] [Repl] ';
const UUID = '3e11fa47-71ca-11e1-9e33-c80aa9429562';

const logged = (process: string, lines: string): string =>
  lines
    .split('\n')
    .map((text) => filter.logLine({ at: 0, process, text }))
    .join('\n');

it.each(['hunter2', 'admin', '4711', '1984-03-07', '10.1.2.3', UUID, '山田太郎', '$%&!?', '68756e74'])(
  'leaves out the value %s wherever a message quotes it',
  (value) => {
    for (const text of [
      `Duplicate entry '${value}' for key 't.PRIMARY'`,
      `Duplicate entry 'O'Brien' for key '${value}`,
      `Query (7f00): INSERT INTO t VALUES (\n${value}\n)`,
      `PHYSICAL RECORD: n_fields 2;\n 0: len 4; hex ${value}; asc ${value};;`,
      `rows differ from (${value}) to ("${value}")`,
      `cannot reach https://ann:${value}@example.com/`,
    ]) {
      const line = JSON.stringify({ level: 'warn', msg: text, errors: [{ reason: text }], [text]: 1, output: value });
      const kept = [logged('mysqld', HEADER + text), logged('agent', `${line}\n${line.slice(0, -1)}\n${text}`)];
      expect(kept.join()).not.toContain(value);
    }
  },
);

it('keeps the wording, the code and the transaction of an error', () => {
  const message = "Duplicate entry 'node 7' for key 't.v', Error_code: 1062";
  expect(filter.text(describeApplierError({ gtid: `${UUID}:5`, table: 'shop.t', errno: 1062, message }))).toBe(
    `applier error 1062 in transaction ${UUID}:5 on table […] Duplicate entry […] for key […] Error_code: 1062)`,
  );
});

it('keeps the cause of a lost majority', () => {
  const text = 'writes through node 2 stopped: only 1 of 3 voters is reachable; nodes 1 and 3 did not answer in time';
  expect(filter.text(text)).toBe(text);
});

it('keeps states, times, versions and numbers, but no bytes', () => {
  const safe = { state: 'master', since: '2026-01-31T14:00:00.000Z', version: '8.4.2', gtid: `${UUID}:1-9`, epoch: 3 };
  expect(filter.json(safe)).toEqual(safe);
  expect(filter.json({ from: safe.since })).toEqual({ from: OMITTED });
  expect(JSON.stringify(filter.json(Buffer.from('x').toJSON()))).not.toContain('120');
});

it('keeps the signal and the stack of a crash, but nothing of its statement', () => {
  const crash = '2026-01-31T14:00:00Z UTC - mysqld got signal 11\n #3 0x55d0c0de _Z10do_commandP3THD';
  expect(logged('mysqld', `${crash}\nQuery (7f): SELECT '\n{"level":4711}`)).toBe(`${crash}\n[…]\n[…]`);
  expect(logged('agent', '    at ReportFilter.text (/home/ann/a.js:1:2)')).toBe('    at ReportFilter.text ([…]:1:2)');
});

it.each([
  ['lease.lease_ms', 3000, true],
  ['recovery.reprovision', 'auto', true],
  ['mysqld.innodb_buffer_pool_size', '2G', true],
  ['mysqld.report_password', 123456, false],
  ['mysqld.report_password', 'admin', false],
  ['mysqld.init_connect', 'SET @key = 1', false],
  ['hooks.on_promote', '/bin/notify --token hunter2', false],
  ['backup.target', 's3://ann:hunter2@bucket', false],
])('decides whether %s keeps the value %s', (name, value, isKept) => {
  expect(filter.setting({ name, value, from: 'file' })).toEqual({
    name,
    value: isKept ? value : OMITTED,
    from: 'file',
  });
});

it('lists the parts that have failed or do not fit', async () => {
  const { listing } = await packReport([
    { name: 'small', text: 'é' },
    { name: 'large', text: 'x'.repeat(REPORT_BYTES_MAX - 1) },
    { name: 'failed', reason: 'The command failed.' },
  ]);
  expect(listing).toMatch(/small +2 bytes\n.*missing:\n +large: .*too large.\n +failed: The command failed/);
});
