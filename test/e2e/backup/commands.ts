// Runs the backup commands, which name no cluster or a new one.

import { execFile } from 'node:child_process';
import { expect } from 'vitest';
import { BIN } from '../../support/cluster.ts';

export const PROGRAM = process.env['PHXSQL_TEST_PROGRAM'] ?? BIN;
export const NEW_ROOT = { user: 'root', password: 'the new root password' };

export type Ended = Readonly<{ code: number; stdout: string; stderr: string }>;

export function phxsql(...args: string[]): Promise<Ended> {
  const env = { ...process.env, PHXSQL_ROOT_PASSWORD: NEW_ROOT.password };
  return new Promise((resolve) => {
    execFile(process.execPath, [PROGRAM, ...args], { env }, (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code ?? -1), stdout, stderr }),
    );
  });
}

/** The command must succeed. */
export async function json<T>(...args: string[]): Promise<T> {
  const { code, stdout, stderr } = await phxsql(...args, '--json');
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout) as T;
}
