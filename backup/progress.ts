/** How long-running work on backups reports to its caller. */

/** `stage` is a phrase such as "copying node 2". */
export type Progress = Readonly<{ stage: string; doneBytes: number; totalBytes: number }>;

export type Watched = Readonly<{
  signal?: AbortSignal | undefined;
  /** Receives a sentence at each step. */
  say?: ((line: string) => void) | undefined;
  onProgress?: ((progress: Progress) => void) | undefined;
}>;
