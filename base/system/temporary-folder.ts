// A folder that is removed at the latest when the process exits, as an interrupted command does at once.

import { mkdtempSync, rmSync } from 'node:fs';

const open = new Set<TemporaryFolder>();
process.on('exit', () => {
  for (const folder of open) folder.remove();
});

export class TemporaryFolder implements Disposable {
  readonly path: string;

  constructor(prefix: string) {
    this.path = mkdtempSync(prefix);
    open.add(this);
  }

  /** It tries again, because a child process that ends with this one may still be adding files. */
  remove(): void {
    open.delete(this);
    rmSync(this.path, { recursive: true, force: true, maxRetries: 3 });
  }

  [Symbol.dispose](): void {
    this.remove();
  }
}
