/** Runs the built program, and measures its time and its memory without that of mysqld. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';

const SAMPLE_MS = 20;

export type Cost = Readonly<{ seconds: number; peakMib: number }>;

export async function measured(...args: readonly string[]): Promise<Cost> {
  const began = performance.now();
  const child = spawn(process.execPath, [process.env['PHXSQL_TEST_PROGRAM'] as string, ...args], { stdio: 'pipe' });
  let said = '';
  let peakMib = 0;
  child.stderr.on('data', (text: Buffer) => (said += text));
  const sampler = setInterval(() => {
    const kib = /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1] ?? 0;
    peakMib = Math.max(peakMib, Number(kib) / 1024);
  }, SAMPLE_MS);
  const [code] = await once(child, 'exit');
  clearInterval(sampler);
  if (code !== 0) throw new Error(`phxsql ${args.join(' ')} failed: ${said}`);
  return { seconds: (performance.now() - began) / 1000, peakMib };
}
