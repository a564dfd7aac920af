import { describe, expect, it } from 'vitest';
import { differingFrom, type Finding, type Groups } from '../../../../base/check/check-state.ts';
import { Prng } from '../../../../base/prng.ts';
import { CHECK_CHARS_MAX } from '../../../../binlogsvr/core/state/check-rule.ts';
import { groupsOf } from '../../../../compare/compare.ts';
import { FINDINGS_MAX, withClone, withMembers, withMismatch, withOutcome } from '../../../../observe/check/findings.ts';
import { checkJson, findingOf } from '../../../support/fakes/check-states.ts';

/** `13 2` means that nodes 1 and 3 are equal, and node 2 differs. */
const groups = (text: string): Groups => text.split(' ').map((group) => [...group].map(Number));
const textOf = (findings: readonly Finding[]): string =>
  findings.map((each) => each.groups.map((group) => group.join('')).join(' ')).join();
const known = (text: string): readonly Finding[] => [findingOf(groups(text))];

describe('the list of findings', () => {
  it.each([
    ['13 2', '12 3', '1 2 3'],
    ['13 2', '1 2', '13 2'],
    ['1 2', '1 23', '1 23'],
    ['1 2', '1 3', '1 2 3'],
  ])('after %s, a chunk that shows %s gives %s', (before, chunk, after) => {
    expect(textOf(withMismatch(known(before), findingOf(groups(chunk))))).toBe(after);
  });

  it.each([
    ['13 2', '123', ''],
    ['13 2', '13', '13 2'],
    ['13 2', '12', ''],
    ['1 23', '12', ''],
    ['1 2 3', '12', '12 3'],
    ['1 2', '14 2', '14 2'],
  ])('after %s, a whole comparison that shows %s gives "%s"', (before, outcome, after) => {
    const topic = { schema: 's', name: 't', aspect: 'rows' } as const;
    expect(textOf(withOutcome(known(before), topic, groups(outcome), 1))).toBe(after);
    expect(textOf(withOutcome(known(before), { ...topic, aspect: 'fulltext' }, groups(outcome), 1))).toBe(before);
  });

  it('moves a clone to the side of its donor, and forgets a node that has left', () => {
    expect(textOf(withClone(known('13 2'), 2, 3))).toBe('');
    expect(textOf(withClone(known('1 23'), 2, 1))).toBe('12 3');
    expect(textOf(withClone(known('1 2'), 4, 2))).toBe('1 24');
    expect(textOf(withMembers(known('13 2'), [1, 3, 4]))).toBe('');
  });

  it('stays small with thousands of tables, and still knows every node that differs', () => {
    const prng = new Prng(1);
    const nodes = Array.from({ length: 32 }, (_, i) => i + 1);
    let findings: readonly Finding[] = [];
    for (let table = 0; table < 2_000; table += 1) {
      const wrong = table < 1_000 ? 2 : 2 + prng.below(31);
      const found = groupsOf(new Map(nodes.map((node) => [node, String(node === wrong)])));
      const [schema, name] = ['\x01'.repeat(64), String(table).padStart(64, '\x01')];
      findings = withMismatch(findings, findingOf(found, { schema, name, what: '\x01'.repeat(5_000) }));
      if (table === 999) expect(findings).toHaveLength(FINDINGS_MAX);
    }
    expect(differingFrom(findings, 1)).toEqual(nodes.slice(1));
    expect(checkJson({ findings }).length).toBeLessThan(CHECK_CHARS_MAX - 8_192);
  });
});

it('FULLTEXT warnings do not keep an alarm out of the list', () => {
  const groups = [[1, 3], [2]];
  const warnings = Array.from({ length: FINDINGS_MAX }, (_, i) =>
    findingOf(groups, { name: `w${i}`, aspect: 'fulltext' }),
  );
  expect(withMismatch(warnings, findingOf(groups)).at(-1)?.aspect).toBe('rows');
});
