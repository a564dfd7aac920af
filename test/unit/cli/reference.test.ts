// Tests that the generated lists of metrics and of status fields are current and complete.

import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, it } from 'vitest';
import { metricsManual } from '../../../cli/manual/metrics-md.ts';
import { type Field, statusFields } from '../../../cli/manual/status-fields.ts';
import { MEANINGS, meaningOf, statusManual } from '../../../cli/manual/status-md.ts';
import { METRIC_NAMES } from '../../../observe/metrics/catalogue.ts';

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');

describe('docs/METRICS.md', () => {
  it('is what npm run manual generates', () => expect(read('docs/METRICS.md')).toBe(metricsManual()));

  it('lists every metric that a node can export', () => {
    const listed = [...read('docs/METRICS.md').matchAll(/^\| `(\w+)`/gm)].map(([, name]) => name);
    expect(listed).toEqual(METRIC_NAMES.toSorted());
  });
});

describe('docs/STATUS.md', () => {
  let fields: readonly Field[];
  beforeAll(() => {
    fields = statusFields();
  }, 120_000);

  it('is what npm run manual generates', () => expect(read('docs/STATUS.md')).toBe(statusManual(fields)));

  it('lists nested, optional and nullable fields with their types', () => {
    const types = Object.fromEntries(fields.map(({ path, type }) => [path, type]));
    expect(types).toMatchObject({
      'verdict.text': 'string',
      master: 'number or null',
      pause: 'object, may be absent',
      'nodes[].reachable': 'boolean',
      'nodes[].split.port': 'number',
      'nodes[].pids.proxy': 'list of number',
      'holds[].name': 'string',
    });
  });

  it('explains every field, so a new field needs a doc comment', () => {
    expect(fields.filter((field) => meaningOf(field) === '').map(({ path }) => path)).toEqual([]);
  });

  it('has no explanation for a field that does not exist', () => {
    const paths = new Set(fields.map(({ path }) => path));
    expect(Object.keys(MEANINGS).filter((path) => !paths.has(path))).toEqual([]);
  });
});
