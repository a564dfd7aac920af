import { describe, expect, test } from 'vitest';
import { complaintIn, mysqldComplaint } from '../../../../mysqld/host/offline/mysqld-complaint.ts';

const line = (level: string, code: string, text: string): string =>
  `2026-12-19T18:28:00.123456Z 0 [${level}] [MY-${code}] [Server] ${text}`;
const BEGINS = line('System', '010116', '/usr/sbin/mysqld (mysqld 9.7.4) starting as process 7');

describe('the reason why mysqld did not start', () => {
  test('is its first error, and not the errors that follow from it', () => {
    const log = [
      BEGINS,
      line('ERROR', '010262', "Can't start server: Bind on TCP/IP port: Address already in use"),
      line('ERROR', '010257', 'Do you already have another mysqld server running on port: 3306 ?'),
      line('ERROR', '010119', 'Aborting'),
    ].join('\n');
    expect(complaintIn(log)).toBe("Can't start server: Bind on TCP/IP port: Address already in use");
  });

  test('is not taken from an earlier start', () => {
    expect(complaintIn([BEGINS, line('ERROR', '010119', 'Aborting'), BEGINS].join('\n'))).toBe('');
  });

  test('is empty if there is no error log', async () => {
    expect(complaintIn('')).toBe('');
    expect(await mysqldComplaint('/does/not/exist')).toBe('');
  });
});
