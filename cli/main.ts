// The entry point of the program. It runs either a background process or a command.

import { keepCompiledCode } from './compile-cache.ts';
import { exitOnError, fail } from './exit.ts';
import { abandonLookupsAtExit } from './pending-lookups.ts';

type Load = () => Promise<unknown>;

/**
 * Supervisors and `cluster start --detach` run these as `phxsql internal NAME`. Loading one runs it. The arguments
 * after NAME show in a process list which node a process belongs to.
 */
const INTERNAL: Readonly<Record<string, Load>> = {
  binlogsvr: () => import('./processes/binlogsvr.ts'),
  dumpsql: () => import('./processes/dumpsql.ts'), // binlogsvr runs this.
  agent: () => import('./processes/agent.ts'),
  monitor: () => import('./processes/monitor.ts'),
  archiver: () => import('./processes/archiver.ts'),
  proxy: () => import('./processes/proxy.ts'),
  manager: () => import('./processes/manager.ts'),
  container: () => import('./container/main.ts'), // The entry point of the image runs this.
  kubernetes: () => import('./kubernetes/main.ts'), // The pods and jobs of the Helm chart run this.
};

/** A background process does not load the commands that people use, so that a node starts sooner. */
async function run(args: readonly string[]): Promise<void> {
  const [command, second = ''] = args;
  if (command === 'internal') await INTERNAL[second]?.();
  else if (command === 'node' && second === '--config' && args.length === 3) await import('./processes/supervisor.ts');
  else await exitOnError(runCommand);
}

async function runCommand(): Promise<void> {
  abandonLookupsAtExit();
  (await import('./container/command-priority.ts')).takePriorityOfMysqld();
  await (await import('./program.ts')).run(process.argv);
}

process.umask(0o077); // only the node's user may read its files, above all the log, which holds every row
keepCompiledCode(); // before anything else is loaded
await run(process.argv.slice(2)).catch(fail);
