// Watches and disturbs what the store asks of its disk. Every spy ends with the test that has set it.
import { readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { relative } from 'node:path';
import { Level } from 'level';
import { type MockInstance, onTestFinished, vi } from 'vitest';
import type { Database } from '../../../../../binlogsvr/core/store/store-database.ts';
import { TempDir } from './log-store-support.ts';

type Method = (...args: unknown[]) => unknown;

/** Spies on a method, whatever overloads it has. */
export function spyOn<Owner extends object>(owner: Owner, method: keyof Owner & string): MockInstance<Method> {
  const spy = vi.spyOn(owner as Record<string, Method>, method as string);
  onTestFinished(() => spy.mockRestore());
  return spy;
}

export const spyOnDatabases = (method: keyof Database & string): MockInstance<Method> =>
  spyOn(Level.prototype as Database, method);

export async function spyOnFiles(method: keyof FileHandle & string): Promise<MockInstance<Method>> {
  await using file = await open(import.meta.filename);
  return spyOn(Object.getPrototypeOf(file) as FileHandle, method);
}

/** Lists each sync as the path below `root`, followed by the names in that folder or the size of that file. */
export async function watchSyncs(root: string): Promise<string[]> {
  const synced: string[] = [];
  for (const method of ['sync', 'datasync'] as const) {
    (await spyOnFiles(method)).mockImplementation(async function (this: FileHandle) {
      const path = readlinkSync(`/proc/self/fd/${this.fd}`);
      const stats = statSync(path);
      const held = stats.isDirectory() ? readdirSync(path).sort().join(' ') : `${stats.size} bytes`;
      synced.push(`${relative(root, path) || '.'}: ${held}`);
    });
  }
  return synced;
}

/** Errors as LevelDB reports them. */
export const DISK_FAILS = Object.assign(new Error('IO error: Input/output error'), { code: 'LEVEL_IO_ERROR' });
export const DAMAGE_FOUND = Object.assign(new Error('Corruption: bad block'), { code: 'LEVEL_CORRUPTION' });

/** Makes a folder in memory, which is removed when the test has ended. */
export async function scratch(): Promise<string> {
  const temp = await TempDir.make(true);
  onTestFinished(() => temp[Symbol.asyncDispose]());
  return realpathSync(temp.path);
}

/** Returns 'ok', the code of the error, or its name if it has no code. */
export const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: Error & { code?: string }) => error.code ?? error.name,
  );
