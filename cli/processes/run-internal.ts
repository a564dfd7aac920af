import { applyConfig, givenConfig } from '../../node/config/live-config.ts';
import { exitOnError } from '../exit.ts';
import { setVerbose } from '../output.ts';

const GIVEN_MS_MAX = 2_000;

/** Runs `phxsql internal NAME --config FILE` or `phxsql internal NAME --dir DIR`, and passes FILE or DIR to `run`. */
export function runInternal(run: (of: string) => Promise<void>): Promise<void> {
  const [flag = '', of = ''] = process.argv.slice(4);
  setVerbose(true); // The output of a background process goes to its log.
  if (flag === '--config') readUnlessGiven(of);
  return exitOnError(() => run(of));
}

/**
 * An older supervisor that is still running after an upgrade sends no configuration, so its components read the file
 * themselves. The wait begins after the component has loaded, because it hears its supervisor only from then on.
 */
function readUnlessGiven(file: string): void {
  const timer = setTimeout(async () => {
    const { readNodeConfig } = await import('../../node/config/config.ts');
    applyConfig(readNodeConfig(file));
  }, GIVEN_MS_MAX);
  void givenConfig().then(() => clearTimeout(timer));
}
