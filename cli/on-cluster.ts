// Runs a command with the client of its cluster, and ends the process with the command's exit status.

import type { Command } from 'commander';
import type { ClusterClient } from './cluster-client.ts';
import { exitWith } from './exit.ts';
import { interruptibly } from './interruption.ts';
import type { Where } from './status-source.ts';

/** An interrupted command gets this long to call its work off and to release what it holds. */
const CALL_OFF_MS_MAX = 10_000;

/** What the parsers of a command's arguments return. */
type Argument = string | number | undefined | readonly (string | number)[];
type Run<Args extends readonly unknown[]> = (cluster: ClusterClient, ...args: Args) => Promise<number>;
/** It is `never` unless the parameters are arguments, flags that name a cluster, and one for each of `More`. */
type Fits<Args, More extends readonly unknown[]> = [Args, More] extends [
  [...infer Rest, infer Last],
  [...infer Others, infer Given],
]
  ? [Given] extends [Last]
    ? Fits<Rest, Others>
    : never
  : Args extends [...Argument[], Partial<Where>]
    ? unknown
    : never;

/** Makes an action. The function that `load` returns gets the client, the command's arguments, its flags and `more`. */
export const onCluster =
  <Args extends unknown[], const More extends unknown[]>(
    load: (() => Promise<Run<Args>>) & NoInfer<Fits<Args, More>>,
    ...more: More
  ) =>
  async (...given: readonly unknown[]): Promise<void> => {
    const command = given.at(-1) as Command;
    // `phxsql node` takes the --config of its subcommands.
    const flags = command.optsWithGlobals<Where>();
    const [run, { clusterAt }] = await Promise.all([load(), import('./cluster-client.ts')]);
    const status = await interruptibly(CALL_OFF_MS_MAX, (signal) =>
      run(clusterAt(flags, signal), ...([...command.processedArgs, flags, ...more] as Args)),
    );
    await exitWith(status);
  };
