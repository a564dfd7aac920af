import { mkdirSync, statSync } from 'node:fs';
import { enableCompileCache, flushCompileCache } from 'node:module';
import { join } from 'node:path';
import { defaultCacheDir } from '../config/install/cache-dir.ts';

// This file caches compiled code on disk, so that PhxSQL's processes start faster.

/** A component has loaded all of its code by this time. */
const FLUSH_MS = 5000;

/**
 * Turns on Node's compile cache, which cuts the start-up time to a third. Node would keep it in the system's temporary
 * directory, but whoever can write to the cache decides what we run, so it goes into the user's own cache.
 */
export function keepCompiledCode(): void {
  const dir = join(defaultCacheDir(process.env), 'compiled');
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const { uid, mode } = statSync(dir);
    if (uid !== process.getuid?.() || (mode & 0o022) !== 0) return;
  } catch {
    return; // Without a home directory the program runs without the cache.
  }
  enableCompileCache(dir);
  // With this variable, a child process uses the cache before it loads any file. Otherwise each process that runs from
  // a checkout would load Node's TypeScript compiler and keep it in memory.
  process.env.NODE_COMPILE_CACHE ??= dir;
  // A component often ends by SIGKILL, so the cache is written early rather than at exit.
  setTimeout(flushCompileCache, FLUSH_MS).unref();
}
