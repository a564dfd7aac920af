import { describe, expect, it } from 'vitest';
import { VisibilityChecker } from '../../../../chaos/checkers/visibility.ts';
import { type Given, judge, violations } from './build.ts';

const write = (n: number, time: Given['time'], more: Partial<Given> = {}): Given => ({
  f: 'write',
  value: [0, n],
  port: 'third:1',
  time: time!,
  ...more,
});

type Read = readonly [n: number, node: number, invoked: number, completed: number];

function found(writes: readonly Given[], reads: readonly Read[]): string[] {
  const given = reads.map(
    ([n, node, ...time]): Given => ({ f: 'read', value: [0, n, 'replica'], port: `third:${node}`, time }),
  );
  return violations(judge(new VisibilityChecker('visibility'), [...writes, ...given]));
}

describe('the checker of consistency across connections', () => {
  it.each<readonly [string, readonly Given[], readonly Read[], string[]]>([
    ['a read sees the write before it', [write(1, [1, 2])], [[1, 2, 3, 4]], []],
    ['a read misses a write that overlaps it', [write(1, [1, 4])], [[0, 1, 3, 5]], []],
    ['a read misses a write with an unknown outcome', [write(1, [1, 2], { outcome: 'info' })], [[0, 1, 3, 4]], []],
    [
      'a read misses a write through its own node',
      [write(1, [1, 2]), write(2, [3, 4]), write(3, [6, 7])],
      [[1, 1, 5, 8]],
      ['stale-read'],
    ],
    ['a read misses a write through another node', [write(1, [1, 2])], [[0, 2, 3, 4]], ['stale-read']],
    [
      'a read misses what an earlier read saw',
      [write(1, [1, 9])],
      [
        [1, 2, 2, 3],
        [0, 3, 4, 5],
      ],
      ['read-went-back'],
    ],
    ['a read sees a write that failed', [write(1, [1, 2], { outcome: 'fail' })], [[1, 1, 3, 4]], ['phantom-read']],
  ])('%s', (_, writes, reads, expected) => {
    expect(found(writes, reads)).toEqual(expected);
  });

  it('does not pass a history in which only the master answered', () => {
    const read: Given = { f: 'read', value: [0, 1, 'master'], port: 'third:1', time: [3, 4] };
    expect(judge(new VisibilityChecker('visibility'), [write(1, [1, 2]), read]).valid).toBeNull();
  });
});
