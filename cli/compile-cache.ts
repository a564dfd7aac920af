import { mkdirSync, statSync } from 'node:fs';
import { enableCompileCache, flushCompileCache } from 'node:module';
import { join } from 'node:path';
import { defaultCacheDir } from '../node/install/cache-dir.ts';

/** By then all that a component runs has been loaded. */
const FLUSH_MS = 5000;

/**
 * Starting takes a third of the time with compiled code at hand. Not in the system's temporary directory, as Node would keep it:
 * whoever may write there decides what we run.
 */
export function keepCompiledCode(): void {
  const dir = join(defaultCacheDir(process.env), 'compiled');
  try {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const { uid, mode } = statSync(dir);
    if (uid !== process.getuid?.() || (mode & 0o022) !== 0) return;
  } catch {
    return; // no home: it starts all the same
  }
  enableCompileCache(dir);
  // A component often ends by SIGKILL: what it compiled is on disk before.
  setTimeout(flushCompileCache, FLUSH_MS).unref();
}
