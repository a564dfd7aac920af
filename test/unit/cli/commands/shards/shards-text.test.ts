import { expect, test } from 'vitest';
import { shardsText } from '../../../../../cli/commands/shards/shards-text.ts';
import { verdictOf } from '../../../../../observe/status/verdict.ts';
import { DOWN, master, merge, up } from '../../../../support/fakes/status-replies.ts';

test('each shard has a row, and each one with a problem has a line below the table', () => {
  const states = { a: merge(master(), up(2), up(3)), b: merge(master(), up(2), DOWN), c: merge(DOWN, DOWN, DOWN) };
  const shards = Object.entries(states).map(([name, status], remainder) => {
    return { name, modulus: 3, remainder, status, verdict: verdictOf(status) };
  });
  expect(shardsText(shards).split('\n')).toEqual([
    'Writes work on 2 of 3 shards.',
    '',
    '  shard  keys           state      master  nodes up  largest lag',
    '  a      key mod 3 = 0  healthy    node 1  3 of 3    4 ms',
    '  b      key mod 3 = 1  warning    node 1  2 of 3    4 ms',
    '  c      key mod 3 = 2  no writes  -       0 of 3    -',
    '',
    expect.stringContaining('b: Writes work, but node 3 is out of service'),
    expect.stringContaining('c: Writes are stopped'),
  ]);
});
