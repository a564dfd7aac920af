/**
 * Shows whether the nodes share a target directory. Each leaves a file there before it lists those of the others. So of
 * any two nodes that share the directory, at least one sees the other, however their visits overlap.
 */
import type { Target } from './target.ts';

const FOLDER = 'nodes/';

/** Returns the nodes that have used this target, including `self`. */
export async function visit(target: Target, self: number, signal?: AbortSignal): Promise<readonly number[]> {
  const list = async (): Promise<number[]> =>
    (await target.list(FOLDER, signal)).map(({ name }) => Number(name.slice(FOLDER.length))).filter(Number.isInteger);
  const before = await list();
  if (before.includes(self)) return before;
  await target.put(`${FOLDER}${self}`, new Uint8Array(), signal);
  return await list();
}
