/** Ctrl-C: every command says what it leaves, the process ends as it should, and a repeated command continues. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import { describe, expect, it, onTestFinished } from 'vitest';
import { LEFT_BEHIND } from '../../../cli/interruption.ts';
import { buildProgram } from '../../../cli/program.ts';
import { nameOf } from '../../../cli/program-common.ts';

const leaves = (command: Command): readonly string[] =>
  command.commands.length === 0 ? [nameOf(command)] : command.commands.flatMap(leaves);

const CHANGES_NOTHING = [
  ...['status', 'cluster status', 'events', 'logs', 'watch', 'master', 'gtid', 'sessions', 'doctor', 'report'],
  ...['log search', 'member list', 'members', 'config check', 'config show', 'config example', 'config list'],
  ...['ca show', 'account replica show', 'account http show', 'account cdc list', 'disk show', 'backup list'],
  ...['shards status', 'completion'],
];

describe('the table of interruptions', () => {
  it('has every command that changes something', () => {
    // In `sql`, Ctrl-C belongs to the client.
    expect([...LEFT_BEHIND.keys(), ...CHANGES_NOTHING, 'sql'].sort()).toEqual([...leaves(buildProgram())].sort());
  });

  it('is in the manual', () => {
    const page = readFileSync(new URL('../../../docs/OPERATIONS.md', import.meta.url), 'utf8');
    const section = page.split('\n## ').find((each) => each.startsWith('Interrupt a command')) ?? '';
    const named = [...section.matchAll(/`([a-z -]+)`/g)].map(([, name]) => `${name} `);
    expect([...LEFT_BEHIND.keys()].filter((name) => !named.some((each) => `${name} `.startsWith(each)))).toEqual([]);
  });
});

describe('an interrupted process', () => {
  const HOLDS = `await using _ = { [Symbol.asyncDispose]: async () => console.error('released') };`;
  const WAITS = `console.log('ready'); await once(signal, 'abort');`;
  const STOPPING = 'Stopping. Press Ctrl-C again to end at once.\n';
  const LAST = `Interrupted. ${LEFT_BEHIND.get('repair')}\n`;

  /** Runs `code` as the command `name`, and sends the signal when it is ready, and with `again` until it ends. */
  async function interrupt(name: string, code: string, signal: NodeJS.Signals = 'SIGINT', again = false) {
    const module = new URL('../../../cli/interruption.ts', import.meta.url).href;
    const script = `import { once } from 'node:events';
      import { endIfInterrupted, goOnToTheEnd, handleInterruption, interruptibly, postponeInterruption } from '${module}';
      import { exitWith } from '${new URL('exit.ts', module)}';
      setInterval(() => {}, 1e6);
      const handling = handleInterruption('${name}', false);
      ${code}`;
    const child = spawn(process.execPath, ['--input-type=module', '--eval', script]);
    onTestFinished(() => void child.kill('SIGKILL'));
    let said = '';
    child.stderr.on('data', (chunk) => (said += chunk));
    await once(child.stdout, 'data');
    child.kill(signal);
    const timer = again ? setInterval(() => child.kill(signal), 100) : undefined;
    const [status, killedBy] = await once(child, 'close');
    clearInterval(timer);
    return [said, status ?? killedBy];
  }

  const running = (ms: number, body: string): string =>
    `await exitWith(await interruptibly(${ms}, async (signal) => { ${HOLDS} ${WAITS} ${body} }));`;

  it.each(['SIGINT', 'SIGTERM'] as const)('releases what it holds, and then ends by %s', async (signal) => {
    const code = running(60_000, 'signal.throwIfAborted();');
    expect(await interrupt('repair', code, signal)).toEqual([`${STOPPING}released\n${LAST}`, signal]);
  });

  it('exits with 130 where that was released', async () => {
    expect((await interrupt('node restart', running(60_000, 'signal.throwIfAborted();')))[1]).toBe(130);
  });

  it('says of no work that it is left if it has finished after all', async () => {
    expect(await interrupt('repair', running(60_000, 'return 0;'))).toEqual([`${STOPPING}released\n`, 'SIGINT']);
  });

  it.each([
    ['at the limit', 50, false],
    ['at a second Ctrl-C', Infinity, true],
  ])('ends %s if its work hangs', async (_, ms, again) => {
    const code = running(ms, 'await new Promise(() => {});');
    expect(await interrupt('repair', code, 'SIGINT', again)).toEqual([`${STOPPING}${LAST}`, 'SIGINT']);
  });

  const UNTIL_HEARD = `const heard = once(process, 'SIGINT'); console.log('ready'); await heard;`;

  it('says that it goes on if it is too late to call it off', async () => {
    const code = `goOnToTheEnd(); ${UNTIL_HEARD} console.error('done'); endIfInterrupted();`;
    const said = expect.stringMatching(/^It is too late .* goes on to its end\. .*\ndone\n$/);
    expect(await interrupt('init', code)).toEqual([said, 130]);
  });

  it('ends after the steps that belong together', async () => {
    const code = `postponeInterruption(true); ${UNTIL_HEARD} console.error('granted'); postponeInterruption(false);`;
    expect(await interrupt('repair', code)).toEqual([`${STOPPING}granted\n${LAST}`, 'SIGINT']);
  });

  it('names the cluster in the commands that it suggests', async () => {
    const code = `handling[Symbol.dispose](); handleInterruption('force-quorum', false, ' --dir $&'); console.log('ready');`;
    const [said] = await interrupt('force-quorum', code);
    expect(said).toMatch(/`phxsql status --dir \$&` .* `phxsql member remove --dir \$&`/);
  });

  it('leaves the signal to the node that a pod runs after its restore', async () => {
    const node = `process.on('SIGTERM', () => { console.error('orderly'); process.exit(0); });`;
    const code = `handling[Symbol.dispose](); ${node} console.log('ready');`;
    expect(await interrupt('restore', code, 'SIGTERM')).toEqual(['orderly\n', 0]);
  });

  it('ends at once if it has nothing to call off, after the listeners that remove files', async () => {
    const code = `process.on('exit', () => console.error('removed')); console.log('ready');`;
    expect(await interrupt('repair', code)).toEqual([`${LAST}removed\n`, 'SIGINT']);
  });
});
