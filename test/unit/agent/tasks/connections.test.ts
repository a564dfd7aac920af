import { describe, expect, test } from 'vitest';
import { Connections } from '../../../../agent/tasks/connections.ts';

describe('clients that mysqld refuses', () => {
  const row = (refused: number) => [{ most: '500', open: '501', refused: String(refused) }];

  test('what was refused before the first look is no news', () => {
    expect(new Connections().look(row(7))).toBe('');
  });

  test('is said with the numbers and what to do, and no more once nobody is refused', () => {
    const connections = new Connections();
    connections.look(row(7));
    expect(connections.look(row(19))).toMatch(
      /refused 12 connections: clients have 501 of 500 .*max_connections.*raise it/,
    );
    expect(connections.look(row(19))).toBe('');
  });

  test('a mysqld that was started again counts anew', () => {
    const connections = new Connections();
    connections.look(row(7));
    expect(connections.look(row(0))).toBe('');
    expect(connections.look(row(1))).toMatch(/refused 1 /);
  });
});
