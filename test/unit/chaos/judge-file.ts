/** Runs the checkers on a recorded history. */

import { Judge } from '../../../chaos/checkers/judge.ts';
import type { Verdict } from '../../../chaos/checkers/verdict.ts';
import { readHistory } from '../../../chaos/history/read.ts';

/** Judges a recorded history. Throws CONFIG_INVALID if the file is not one. */
export async function judgeFile(file: string): Promise<Verdict[]> {
  const judge = new Judge();
  await readHistory(file, { event: (event) => judge.event(event), operation: (operation) => judge.add(operation) });
  return judge.finish();
}
