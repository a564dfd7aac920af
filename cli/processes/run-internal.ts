import { exitOnError } from '../exit.ts';
import { setVerbose } from '../output.ts';

/** Runs `phxsql internal NAME --config FILE` or `phxsql internal NAME --dir DIR`, and passes FILE or DIR to `run`. */
export function runInternal(run: (of: string) => Promise<void>): Promise<void> {
  const of = process.argv[5] ?? '';
  setVerbose(true); // The output of a background process goes to its log.
  return exitOnError(() => run(of));
}
