import { describe, expect, test } from 'vitest';
import { Connections } from '../../../../agent/tasks/watches/connections.ts';
import { troubleText } from '../../../../mysqld/troubles.ts';

describe('clients that mysqld refuses', () => {
  const row = (refused: number) => [{ most: '500', open: '501', refused: String(refused) }];

  test('are not reported if that happened before the first poll', () => {
    expect(new Connections().update(row(7))).toBeNull();
  });

  test('are reported with the numbers and a remedy, until no more are refused', () => {
    const connections = new Connections();
    connections.update(row(7));
    expect(troubleText(connections.update(row(19))!)).toMatch(
      /refused 12 connections: clients have 501 of 500 .*max_connections.*raise it/,
    );
    expect(connections.update(row(19))).toBeNull();
  });

  test('are counted from zero after mysqld has restarted', () => {
    const connections = new Connections();
    connections.update(row(7));
    expect(connections.update(row(0))).toBeNull();
    expect(troubleText(connections.update(row(1))!)).toMatch(/refused 1 /);
  });
});
