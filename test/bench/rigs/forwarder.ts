import type { ChildProcess } from 'node:child_process';
import { connect } from 'node:net';
import { eventually } from '../../support/wait.ts';
import { Host } from '../hosts/host.ts';

/** How much of the end of its output is kept. */
const OUTPUT_MAX = 4000;

/** A running proxy and its port. */
export type Forwarder = Readonly<{ port: number; pid: number; end: () => void }>;

/** Starts a third-party proxy that forwards to `port`, and waits until it answers. */
export async function startForwarder(
  argv: readonly string[],
  port: number,
  env: NodeJS.ProcessEnv = process.env,
): Promise<ChildProcess> {
  const child = new Host().spawn(argv, { stdio: ['ignore', 'pipe', 'pipe'], env });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (chunk) => (output = (output + chunk).slice(-OUTPUT_MAX)));
  const began = await eventually(`${argv[0]} listens`, async () => {
    if (child.exitCode !== null) return 'ended';
    const open = await new Promise<boolean>((resolve) => {
      const socket = connect({ host: '127.0.0.1', port });
      socket.once('connect', () => socket.destroy());
      socket.once('error', () => resolve(false));
      socket.once('close', (failed) => resolve(!failed));
    });
    return open ? 'listens' : null;
  });
  if (began === 'ended') throw new Error(`${argv.join(' ')} ended with ${child.exitCode}: ${output.slice(-2000)}`);
  return child;
}
