// Measures how much room the node has, and purges binlogs before they expire if their disk runs short.

import {
  binlogBytesToFree,
  binlogFilesToPurge,
  isLow,
  openBinlogBytesMax,
  type Room,
  roomOf,
  type Space,
} from '../../../base/disk-budget.ts';
import { purgeBinlogs } from '../../../mysqld/datadir/binlog-purge.ts';
import type { TaskContext } from '../../shared/context.ts';
import { Interval, type Task, type Work } from '../task.ts';

const EVERY_MS = 1_000;
const STATEMENT_MS_MAX = 30_000;

/** It runs no SQL, so a busy mysqld cannot delay it. */
export class RoomWatch implements Task {
  room: Room = 'ample';
  /** The disk of the data. It is null until it has been measured. */
  data: Space | null = null;
  readonly #context: TaskContext;
  readonly #interval: Interval;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#interval = new Interval(context.clock, EVERY_MS);
  }

  due(): Work | null {
    const { server, log } = this.#context;
    return this.#interval.due(async () => {
      const disks = await server.disks();
      const room = roomOf(disks, this.room);
      if (room !== this.room && [room, this.room].includes('full')) {
        log.event('store', room === 'full' ? 'a disk is nearly full' : 'the disks have room again', { disks });
      }
      this.room = room;
      this.data = disks[0] ?? null;
      // A bulk load can use up the reserve within a second.
      if (disks.some(isLow)) this.#interval.nextIn(0);
    });
  }
}

export class BinlogPurger implements Task {
  readonly #context: TaskContext;
  readonly #interval: Interval;
  readonly #watch: Pick<RoomWatch, 'data'>;

  constructor(context: TaskContext, watch: Pick<RoomWatch, 'data'>) {
    this.#context = context;
    this.#watch = watch;
    this.#interval = new Interval(context.clock, EVERY_MS);
  }

  due(): Work | null {
    const space = this.#watch.data;
    return space === null || binlogBytesToFree(space) === 0 ? null : this.#interval.due(() => this.#purge(space));
  }

  async #purge(space: Space): Promise<void> {
    const { admin, server, views, log } = this.#context;
    if (!isLow(space) && (await server.binlog.index()).lines.length < 2) return;
    const connection = admin.ownConnection();
    const files = await purgeBinlogs({
      query: async (sql) => (await connection.run([sql], STATEMENT_MS_MAX)).flat(),
      logged: () => views.view?.gtidSet ?? null,
      wanted: (sizes) => binlogFilesToPurge(space, sizes),
      openBytesMax: openBinlogBytesMax(space),
    }).finally(() => connection.destroy());
    if (files > 0) log.info('purged binlogs before they expired, because their disk is short of space', { files });
  }
}
