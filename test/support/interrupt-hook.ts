// A command loads this with --import. It presses Ctrl-C in the command's step number PHXSQL_TEST_STEP.

import childProcess from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Channel } from '@grpc/grpc-js';
import mysql from 'mysql2';

const at = Number(process.env['PHXSQL_TEST_STEP']);
delete process.env['PHXSQL_TEST_STEP'];
let steps = 0;
let isSameStep = false;

/** A process hears a signal only when it waits, so all that it does until then is one step. */
function step(what: string): void {
  if (isSameStep) return;
  isSameStep = true;
  setImmediate(() => (isSameStep = false));
  steps += 1;
  if (steps !== at) return;
  fs.writeSync(2, `Ctrl-C at ${what.slice(0, 100)}\n`);
  // Like a terminal, it signals the command's children too. The command leads a process group of its own.
  process.kill(-process.pid, 'SIGINT');
}

/** `nameOf` returns null for a call that is no step. */
function watch(owner: object, method: string, nameOf: (first: never, second: never) => string | null): void {
  const original = Reflect.get(owner, method) as (...args: unknown[]) => unknown;
  Reflect.set(owner, method, function (this: unknown, ...args: unknown[]) {
    const result = original.apply(this, args);
    const name = nameOf(args[0] as never, args[1] as never);
    if (name !== null) step(name);
    return result;
  });
}

const READS = /^\s*(SELECT|SHOW|WITH|USE|XA RECOVER|SET (?!GLOBAL|PERSIST))/;
const renaming = (_from: string, to: string): string => `the rename to ${to}`;

watch(fs, 'renameSync', renaming);
watch(fs.promises, 'rename', renaming);
watch(fs.promises, 'rm', (path: string, how?: fs.RmOptions) => (how?.recursive ? null : `the removal of ${path}`));
watch(childProcess, 'spawn', (file: string) => `the start of ${file}`);
watch(process, 'kill', (pid: number, signal: unknown) => (pid > 0 && signal ? `the signal ${signal}` : null));
watch(Channel.prototype, 'createCall', (path: string) => (/\/(Status|Ask)$/.test(path) ? null : `the call ${path}`));
// The connections of a pool and those of the promise API share this base class.
watch(Object.getPrototypeOf(mysql.Connection.prototype), 'query', (query: string | { sql: string }) => {
  const sql = typeof query === 'string' ? query : query.sql;
  return READS.test(sql) ? null : sql;
});
syncBuiltinESMExports();
