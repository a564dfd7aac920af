import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { JournalFile } from '../../../observe/journal/journal-file.ts';
import { NodeLogs } from '../../support/evidence/node-logs.ts';

it('keeps the logs and events of a cluster that is already removed, without its secrets or its data', () => {
  const dir = mkdtempSync(join(tmpdir(), 'phx-node-logs-'));
  for (const folder of ['log', 'store']) mkdirSync(join(dir, 'node-1', folder), { recursive: true });
  writeFileSync(join(dir, 'cluster.secret'), 'sesame\n');
  writeFileSync(join(dir, 'node-1/store/000012.log'), 'rows');
  writeFileSync(join(dir, 'node-1/log/agent.log'), 'open sesame');
  new JournalFile(join(dir, 'node-1'), 'agent', 1, { wall: () => 0 }).record('check', 'it said sesame', {});
  const logs = new NodeLogs();
  onTestFinished(() => logs.discard());
  logs.enable();
  logs.watch(dir);
  logs.release(dir);
  rmSync(dir, { recursive: true });

  const report = logs.report();
  expect(report).toContain('node 1 agent: it said [secret]');
  const kept = (): string[] => globSync(`${report.split('kept in ')[1]}/**/*.*`).sort();
  expect(kept().map((file) => file.split('/node-1/')[1])).toEqual(['journal/agent.jsonl', 'log/agent.log']);
  expect(readFileSync(kept()[1] ?? '', 'utf8')).toBe('open [secret]');
  logs.discard();
  expect(kept()).toEqual([]);
});
