import { type ChildProcess, spawn } from 'node:child_process';
import { connect } from 'node:net';
import { dyingWithUs } from '../../../base/system/run-command.ts';
import { eventually } from '../../support/wait.ts';

/** Of what it says the end is kept. */
const OUTPUT_MAX = 4000;

/** One that runs, and where it listens. */
export type Forwarder = Readonly<{ port: number; pid: number; end: () => void }>;

/** A proxy of somebody else's that forwards to `port` here; started, and answering. */
export async function startForwarder(
  argv: readonly string[],
  port: number,
  env: NodeJS.ProcessEnv = process.env,
): Promise<ChildProcess> {
  const [file, ...args] = dyingWithUs(argv);
  const child = spawn(file as string, args, { stdio: ['ignore', 'pipe', 'pipe'], env });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (chunk) => (output = (output + chunk).slice(-OUTPUT_MAX)));
  const began = await eventually(`${argv[0]} listens`, 15_000, async () => {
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
