// Provides a disk that tests can fill up.

import { execFileSync, spawnSync } from 'node:child_process';
import {
  closeSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  renameSync,
  rmSync,
  statfsSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runToEnd } from '../cluster.ts';

const CHUNK = Buffer.alloc(1024 * 1024);
const FILLER = '.filler';
const TRIES_MAX = 5;

/** A separate file system that can really be full. Mounting it needs root. */
export class SmallDisk implements Disposable {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  /** The reason why none can be mounted here, or ''. */
  static get obstacle(): string {
    if (process.getuid?.() !== 0) return 'only root may mount a file system';
    const path = mkdtempSync(join(tmpdir(), 'phx-disk-'));
    try {
      const { status, stderr } = spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', path], {
        encoding: 'utf8',
      });
      if (status !== 0) return `mount: ${stderr.trim()}`;
      spawnSync('umount', [path]);
      return '';
    } finally {
      rmSync(path, { recursive: true, force: true });
    }
  }

  /** Mounts one at `path`, which is created if necessary. */
  static mount(path: string, mebibytes: number): SmallDisk {
    mkdirSync(path, { recursive: true });
    const { status, stderr } = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${mebibytes}m,mode=700`, 'tmpfs', path], {
      encoding: 'utf8',
    });
    if (status !== 0) throw new Error(`mount a small disk at ${path}: ${stderr}`);
    return new SmallDisk(path);
  }

  /** Mounts a new file system of this type at `path`. Its image has no name, and goes when it is unmounted. */
  static format(path: string, type: string, mebibytes: number): SmallDisk {
    const image = `${path}.img`;
    mkdirSync(path, { recursive: true });
    try {
      execFileSync('truncate', ['--size', `${mebibytes}M`, image]);
      execFileSync(`mkfs.${type}`, ['-q', image]);
      execFileSync('mount', ['-t', type, '-o', 'loop', image, path]);
    } finally {
      rmSync(image, { force: true });
    }
    return new SmallDisk(path);
  }

  /** Moves the contents of `path` onto one that is mounted there. */
  static under(path: string, mebibytes: number): SmallDisk {
    const aside = `${path}.aside`;
    renameSync(path, aside);
    const disk = SmallDisk.mount(path, mebibytes);
    cpSync(aside, path, { recursive: true, verbatimSymlinks: true, preserveTimestamps: true });
    rmSync(aside, { recursive: true });
    return disk;
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.path);
    return bavail * bsize;
  }

  /** Fills the disk completely. Another process allocates most of the space, so that our clients keep running. */
  async fill(): Promise<void> {
    await this.#takeMost();
    const file = openSync(join(this.path, FILLER), 'a', 0o600);
    try {
      for (let size = CHUNK.length; size >= 1; size = Math.floor(size / 2)) {
        try {
          for (;;) if (writeSync(file, CHUNK, 0, size) < size) break;
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
        }
      }
    } finally {
      closeSync(file);
    }
  }

  /** Retries, because other processes write to the disk and the free space may shrink. */
  async #takeMost(): Promise<void> {
    for (let tries = 1; ; tries += 1) {
      const most = this.freeBytes - CHUNK.length;
      if (most <= 0) return;
      try {
        await runToEnd('fallocate', ['-l', String(most), join(this.path, `${FILLER}.most`)], 60_000);
        return;
      } catch (error) {
        if (tries === TRIES_MAX) throw error;
      }
    }
  }

  /** Frees the space that `fill` took. */
  free(): void {
    for (const name of [FILLER, `${FILLER}.most`]) rmSync(join(this.path, name), { force: true });
  }

  [Symbol.dispose](): void {
    // Unmount lazily, because a process that was just killed may still have files open.
    spawnSync('umount', ['-l', this.path]);
  }
}
