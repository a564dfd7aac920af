/**
 * Notices that a replica's relay logs were deleted (docs/SCHEDULES.md 9.22).
 *
 * The applier stops at a missing file. But if the receiver has given that name to a new file by then, the applier skips
 * transactions without an error, and the prefix rule would later count them as executed. So replication is restarted
 * as soon as a deletion is seen, and the node is re-cloned if a name has been used twice already.
 */

import { runTask } from '../../base/background.ts';
import { reasonOf } from '../../base/errors.ts';
import { showsDeletion } from '../mysqld/binlog-numbers.ts';
import type { AgentContext } from '../shared/context.ts';
import { MysqldUnsafeError, NeedsRepairError } from '../shared/errors.ts';

const EVERY_MS = 1_000;
const STOP_MS_MAX = 10_000;

/** What is known of the relay log since replication was last started. */
type Seen = { newest: string | null; isDeleted: boolean };

export class RelayLogWatch {
  readonly #context: AgentContext;
  #seen: Seen | null = null;
  #dueAt = Number.NEGATIVE_INFINITY;

  constructor(context: AgentContext) {
    this.#context = context;
  }

  get isDeleted(): boolean {
    return this.#seen?.isDeleted ?? false;
  }

  probed(): void {
    const { role, clock } = this.#context;
    if (role() !== 'replica') this.forget();
    else if (clock.now() >= this.#dueAt) void this.#check();
  }

  /** Called when replication has been started, which begins a new relay log. */
  forget(): void {
    this.#seen = null;
  }

  /** Runs before the holes in gtid_executed are filled. @throws MysqldUnsafeError, NeedsRepairError */
  async requireNoGap(): Promise<void> {
    const { admin, server, log, role } = this.#context;
    if (this.isDeleted) {
      log.event('recovery', 'the relay log was deleted, so mysqld fetches those transactions again', {});
      await admin.work(['STOP REPLICA'], STOP_MS_MAX).catch((error: unknown) => {
        throw new MysqldUnsafeError(`stop replication: ${reasonOf(error)}`, error);
      });
    }
    // Recovery has inspected the files of a mysqld that it has started.
    if (role() !== 'recovering') await server.relayLog.inspect();
    if (!(await server.relayLog.mayHaveGap())) return;
    const reason = 'its relay log was deleted and mysqld has reused a file number, so it may have skipped transactions';
    throw new NeedsRepairError(reason, { kind: 'relayLogGap' });
  }

  async #check(): Promise<void> {
    const { server, clock } = this.#context;
    this.#seen ??= { newest: null, isDeleted: false };
    const seen = this.#seen;
    this.#dueAt = Number.POSITIVE_INFINITY;
    await runTask(this.#context, 'relay_log_file', async () => {
      const newest = await server.relayLog.inspect();
      seen.isDeleted ||= showsDeletion(seen.newest, newest);
      seen.newest = newest;
    });
    this.#dueAt = clock.now() + EVERY_MS;
  }
}
