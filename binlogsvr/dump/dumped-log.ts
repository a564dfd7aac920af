// Answers the questions that clients of the dump port ask about the log.

import { LinkedAbort } from '../../base/async.ts';
import { PhxError } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { GtidSet } from '../../mysql/gtid/gtid-set.ts';
import type { BinlogPosition, BinlogStatement } from '../../mysql/source/binlog-statements.ts';
import type { SourceVariables } from '../../mysql/source/relay-interface.ts';
import type { Table } from '../../mysql/source/table.ts';
import type { LogSource } from '../core/log/log-source.ts';
import type { ReplicatedState } from '../core/state/state-types.ts';
import { type DumpStart, purgedOf } from './dump-stream.ts';
import { binlogTable } from './files/binlog-tables.ts';
import { LogFiles } from './files/log-files.ts';
import { checkedStart, type StartContext } from './files/requested-start.ts';
import { type SourceFacts, sourceVariables } from './source-variables.ts';

/** How long a client waits for this node to learn what another node has already applied. */
export const CATCH_UP_MS = 5000;

export type DumpedLogOptions = Pick<SourceFacts, 'serverId' | 'serverUuid' | 'hostname' | 'port'> &
  Readonly<{
    source: LogSource;
    retention?: Readonly<{ keepMs: number }>;
    barrier?: (timeoutMs: number) => Promise<void>;
    clock: Clock;
  }>;

export class DumpedLog {
  readonly #options: DumpedLogOptions;
  readonly #context: StartContext;

  constructor(options: DumpedLogOptions) {
    const { source } = options;
    this.#options = options;
    this.#context = { source, files: new LogFiles(source), barrier: async () => options.barrier?.(CATCH_UP_MS) };
  }

  async facts(): Promise<SourceFacts> {
    const { source, serverId, serverUuid, hostname, port, retention } = this.#options;
    const purged = purgedOf(source, await this.#context.files.begin());
    return { serverId, serverUuid, hostname, port, purged, keepMs: retention?.keepMs };
  }

  async variables(): Promise<SourceVariables> {
    return sourceVariables(await this.facts());
  }

  table(statement: BinlogStatement): Promise<Table> {
    return binlogTable(this.#context, statement);
  }

  checkedStart(start: DumpStart, clientUuid = ''): Promise<DumpStart> {
    return checkedStart(this.#context, start, clientUuid);
  }

  async reach(gtidSet: string, signal: AbortSignal): Promise<number> {
    const wanted = GtidSet.parse(gtidSet);
    return (await untilState(this.#options, (state) => wanted.isSubsetOf(state.gtidSet), signal)).appliedIndex;
  }

  async positionAt(instance: number, signal: AbortSignal): Promise<BinlogPosition> {
    const { files } = this.#context;
    await untilState(this.#options, ({ appliedIndex }) => appliedIndex >= instance, signal);
    return files.positionOf(await files.stateAt(instance));
  }
}

/** Returns the log's state as soon as `holds` is true for it. @throws PhxError UNAVAILABLE after CATCH_UP_MS */
export async function untilState(
  { source, clock }: Pick<DumpedLogOptions, 'source' | 'clock'>,
  holds: (state: ReplicatedState) => boolean,
  signal: AbortSignal,
): Promise<ReplicatedState> {
  using timeout = new LinkedAbort(signal);
  const cancel = clock.after(CATCH_UP_MS, () => timeout.abort());
  try {
    while (!holds(source.state)) await source.waitApplied(source.state.appliedIndex, timeout.signal);
    return source.state;
  } catch (error) {
    if (!timeout.signal.aborted) throw error;
    throw new PhxError(
      'UNAVAILABLE',
      "this node's copy of the log is behind the master; try again, or use another node",
    );
  } finally {
    cancel();
  }
}
