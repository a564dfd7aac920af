// The simulated implementation of the agent's MysqldServer interface.

import { ignoredSettings } from '../../../agent/mysqld/persisted-settings.ts';
import { PhxError } from '../../../base/errors.ts';
import { EVENT_FLAG_IN_USE } from '../../../mysql/binlog/binlog-event.ts';
import { BinlogFileScanner } from '../../../mysql/binlog/binlog-file.ts';
import { EventSplitter } from '../../../mysql/binlog/event-splitter.ts';
import { GtidSet } from '../../../mysql/gtid/gtid-set.ts';
import { type BinlogIndex, binlogPath } from '../../../mysqld/datadir/binlog-index.ts';
import type { TruncationPlan } from '../../../mysqld/datadir/binlog-truncation.ts';
import type { MysqldExit, MysqldProcess } from '../../../mysqld/mysqld-host.ts';
import type { LocalBinlog, MysqldProcesses, MysqldServer } from '../../../mysqld/mysqld-server.ts';
import { NO_DELETIONS } from '../../support/fakes/no-deletions.ts';
import type { SimProcess } from '../machine/process.ts';
import { SimAdmin } from './admin.ts';
import type { MysqldNode } from './node.ts';
import { type NoteName, PlainServer } from './plain-server.ts';
import { type CutTransaction, decodeTransaction } from './storage/binlog-bytes.ts';
import { type MysqldDisk, nameOf } from './storage/disk.ts';
import { spaceOf } from './storage/space.ts';

const DATADIR = '/sim/mysql';
const FLAGS_OFFSET = 4 + 17;
/** Local file operations take about this long. */
const FILE_MS = 0.2;

/** Gives the agent access to its node's scripted mysqld. The agent may die at each file operation. */
export class SimMysqldServer extends PlainServer implements MysqldServer {
  readonly admin: SimAdmin;
  readonly processes: MysqldProcesses;
  readonly binlog: LocalBinlog;
  readonly socket: string;
  readonly errorLog = '/sim/log/mysqld.log';
  readonly #node: MysqldNode;
  readonly #agent: SimProcess;

  constructor(node: MysqldNode, agent: SimProcess) {
    super();
    const { disk } = node;
    this.#node = node;
    this.#agent = agent;
    this.socket = node.socket;
    this.admin = new SimAdmin(agent, () => node.listening);
    this.processes = {
      current: () => node.child,
      onExit: (listener) => node.onExit((exit: MysqldExit) => agent.deliver(() => listener(exit))),
      signal: (pid, signal) => {
        node.kernel.post(FILE_MS, () => node.signal(pid, signal));
      },
      isOurs: (pid) => this.#do('look at process', () => node.alive.has(pid)),
      find: () => this.#do('find mysqlds', () => [...node.alive.keys()]),
      kill: (pid) => node.signal(pid, 'SIGKILL'),
      lockHolders: () => this.#do('look at locks', () => (disk.holder === null ? [] : [disk.holder])),
    };
    this.binlog = {
      truncatedDir: '/sim/cut',
      index: () =>
        this.#do('read index', (): BinlogIndex => ({ path: `${DATADIR}/binlog.index`, lines: [...disk.index] })),
      read: (index, line) => this.#read(index, line),
      freshUuid: () => node.freshUuid(),
      truncate: async (plan) => {
        await this.#write('write cut plan', () => {
          disk.truncationPlan = plan;
        });
        await this.#perform(plan);
      },
      finishTruncation: async () => {
        const plan = await this.#do('read cut plan', () => disk.truncationPlan);
        if (plan === null) return false;
        const last = plan.keep.at(-1);
        if (last !== undefined && disk.file(last) === undefined) {
          await this.#write('remove cut plan', () => {
            disk.truncationPlan = null;
          });
          return false;
        }
        await this.#perform(plan);
        return true;
      },
      removed: () => this.#do('read what was cut', () => disk.removedByCuts),
      forgetRemoved: () =>
        this.#do('forget what was cut', () => {
          disk.removedByCuts = GtidSet.EMPTY;
        }),
      isUnsynced: () => this.#do('look for the marker', () => disk.unsynced),
      markUnsynced: () => this.#mark(true),
      markSynced: () => this.#mark(false),
      deletions: NO_DELETIONS,
      syncNewest: () => this.#do('sync binlog', () => disk.file(disk.index.at(-1) ?? '')?.sync()),
      discard: (serverUuid) => this.#discard(serverUuid),
    };
  }

  async ensureDatadir(creating: () => void): Promise<void> {
    const { disk } = this.#node;
    if (await this.#do('look at datadir', () => disk.present)) return;
    creating();
    await this.#write('make datadir', () => {
      disk.present = true;
    });
  }

  configure(): Promise<void> {
    return this.#do('write my.cnf', () => {});
  }

  start(): Promise<MysqldProcess> {
    return this.#do('start mysqld', () => this.#node.start());
  }

  openedFor(pid: number): Promise<number> {
    return this.#do('read mark', () => {
      const mark = this.#node.disk.openedMark;
      return mark !== null && mark.pid === pid ? mark.epoch : 0;
    });
  }

  markOpened(pid: number, epoch: number): Promise<void> {
    return this.#do('write mark', () => {
      this.#node.disk.openedMark = { pid, epoch };
    });
  }

  forgetOpened(): Promise<void> {
    return this.#do('remove mark', () => {
      this.#node.disk.openedMark = null;
    });
  }

  override async disks(): ReturnType<MysqldServer['disks']> {
    return [{ path: DATADIR, ...spaceOf(this.#node.disk) }];
  }

  probeDisk(): Promise<void> {
    return this.#synced('probe disk', () => {});
  }

  ignoredSettings(): Promise<string> {
    const stored = (): string =>
      JSON.stringify(Object.fromEntries(this.#node.disk.persisted.map((n) => [n, { Value: '' }])));
    return this.#do('read mysqld-auto.cnf', () => ignoredSettings(stored()));
  }

  rootPassword(): Promise<string> {
    return this.#do('read password', () => 'password of root');
  }

  protected readNote(name: NoteName): Promise<string> {
    return this.#do(`read the note "${name}"`, () => this.#node.disk.notes.get(name) ?? '');
  }

  protected writeNote(name: NoteName, text: string): Promise<void> {
    return this.#synced(`write the note "${name}"`, () => this.#node.disk.notes.set(name, text));
  }

  protected lastCommitInRedoLog(): Promise<string> {
    return this.#do('sync and read the redo log', () => {
      const { engine, serverUuid } = this.#node.disk;
      engine.flush();
      const last = serverUuid === null ? undefined : engine.gtidSet.intervalsOf(serverUuid).at(-1);
      return last === undefined ? '' : `${serverUuid}:${last}`;
    });
  }

  async *#read(index: BinlogIndex, line: string): AsyncGenerator<Buffer, void, void> {
    binlogPath(index, line);
    const bytes = await this.#do('read binlog', () => {
      const file = this.#node.disk.file(line);
      return file === undefined ? null : Buffer.from(file.bytes);
    });
    if (bytes === null)
      throw new PhxError('BINLOG_CORRUPT', `open binlog ${line}: it is in the index but cannot be read`);
    yield bytes;
  }

  /** Follows the steps of agent/host/datadir/binlog-truncator.ts. The agent may die after any of them. */
  async #perform(plan: TruncationPlan): Promise<void> {
    const { disk } = this.#node;
    try {
      this.#node.onCut?.(takenBy(plan, disk));
    } catch (error) {
      this.#node.kernel.fail(error); // A checker's failure ends the run. The agent must not handle it.
    }
    this.#node.kernel.trace(
      this.#agent.name,
      () => `cuts the binlog: ${plan.reason}, ${plan.transactions} transactions`,
    );
    await this.#write('keep the cut aside', () => {});
    if (plan.serverUuid !== null) {
      await this.#write('write auto.cnf', () => {
        disk.serverUuid = plan.serverUuid;
      });
    }
    await this.#write('note what is cut', () => {
      disk.removedByCuts = disk.removedByCuts.union(GtidSet.parse(plan.gtids ?? ''));
    });
    await this.#write('write index', () => {
      disk.index = [...plan.keep];
    });
    const last = plan.keep.at(-1);
    if (last !== undefined) await this.#write('truncate binlog', () => this.#truncate(disk, last, plan.length));
    await this.#write('delete binlogs', () => {
      for (const line of plan.drop) disk.files.delete(nameOf(line));
    });
    await this.#write('remove cut plan', () => {
      disk.truncationPlan = null;
    });
  }

  #mark(unsynced: boolean): Promise<void> {
    return this.#synced(unsynced ? 'write the marker' : 'remove the marker', () => {
      this.#node.disk.unsynced = unsynced;
    });
  }

  /** Writes and syncs, and so waits while the disk stalls. */
  #synced(what: string, effect: () => void): Promise<void> {
    const { disk, kernel } = this.#node;
    return this.#agent.io(what, FILE_MS + Math.max(0, disk.stalledUntil - kernel.now), effect);
  }

  /** Follows the steps of agent/host/datadir/unsynced-binlog.ts. The agent may die after any of them. */
  async #discard(serverUuid: string | null): Promise<void> {
    const { disk } = this.#node;
    await this.#write('write auto.cnf', () => {
      disk.serverUuid = serverUuid ?? disk.serverUuid;
    });
    await this.#write('write index', () => {
      disk.index = [];
    });
    await this.#write('discard binlogs', () => disk.files.clear());
    await this.#mark(false);
  }

  #truncate(disk: MysqldDisk, line: string, length: number | null): void {
    const file = disk.file(line);
    if (file === undefined) throw new PhxError('STORE_IO', `cut ${line}: no such file`);
    if (length !== null) file.truncate(length);
    if (file.length > FLAGS_OFFSET) file.bytes[FLAGS_OFFSET] = (file.bytes[FLAGS_OFFSET] ?? 0) | EVENT_FLAG_IN_USE;
    file.sync();
  }

  /** Writes to the data directory. The run fails if a mysqld is using it (docs/SCHEDULES.md 12). */
  #write(what: string, effect: () => void): Promise<void> {
    return this.#do(what, () => {
      const { disk, kernel } = this.#node;
      if (disk.holder !== null) kernel.fail(new Error(`${what} while mysqld ${disk.holder} has the data directory`));
      effect();
    });
  }

  #do<T>(what: string, effect: () => T | Promise<T>): Promise<T> {
    return this.#agent.io(what, FILE_MS, effect);
  }
}

/** Returns the transactions that the plan removes and that are still on disk. */
function takenBy({ keep, length, drop }: TruncationPlan, disk: MysqldDisk): readonly CutTransaction[] {
  const last = keep.at(-1);
  const pieces = drop.map((line) => ({ line, from: 0 }));
  if (last !== undefined && length !== null) pieces.unshift({ line: last, from: length });
  return pieces.flatMap(({ line, from }) => {
    const bytes = disk.file(line)?.bytes ?? Buffer.alloc(0);
    const found = new BinlogFileScanner().push(bytes);
    return found
      .filter(({ startOffset }) => startOffset >= from)
      .map(({ startOffset, endOffset, content: crc }) => ({
        ...decodeTransaction(new EventSplitter().push(Buffer.from(bytes.subarray(startOffset, endOffset)))),
        crc,
      }));
  });
}
