import { runCommand } from '../../../base/system/run-command.ts';

const COMMAND_MS_MAX = 120_000;

/** Runs a command and returns its output. If it fails, the error includes the end of its output. */
export async function shell(
  argv: readonly string[],
  timeoutMs = COMMAND_MS_MAX,
  env?: NodeJS.ProcessEnv,
): Promise<string> {
  const { code, signal, stdout, stderr } = await runCommand(argv, { timeoutMs, ...(env === undefined ? {} : { env }) });
  if (code === 0) return stdout.trim();
  throw new Error(`${argv.slice(0, 4).join(' ')}: ${code ?? signal}: ${(stderr || stdout).trim().slice(-1500)}`);
}
