/** How long-running work on backups reports to its caller. */

/** `stage` is a phrase such as "copying node 2". */
export type Progress = Readonly<{ stage: string; doneBytes: number; totalBytes: number }>;

export type Watched = Readonly<{
  signal?: AbortSignal | undefined;
  /** Receives a sentence at each step. */
  say?: ((line: string) => void) | undefined;
  onProgress?: ((progress: Progress) => void) | undefined;
}>;

/** `512 B`, `3.2 MiB`, `1.5 GiB` */
export function sizeText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return power === 0 ? `${bytes} B` : `${(bytes / 1024 ** power).toFixed(1)} ${'KMGT'[power - 1]}iB`;
}
