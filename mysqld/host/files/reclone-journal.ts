import { parseDurable } from '../../../base/system/durable-file.ts';
import type { RecloneJournal, RecloneStep } from '../../clone/reclone-plan.ts';

const STEPS: readonly RecloneStep[] = ['aside', 'clone', 'settle'];

/**
 * @throws PhxError STORE_CORRUPT if the journal is damaged, in which case the state of the data directory is unknown
 */
export function parseJournal(text: string, path: string): RecloneJournal {
  return parseDurable<RecloneJournal>(text, {
    path,
    what: 're-clone journal',
    remedy: 'while another node is healthy, move this file and the folder mysql aside, and the node clones again',
    sound: (journal) =>
      journal?.version === 1 &&
      STEPS.includes(journal.step) &&
      typeof journal.reason === 'string' &&
      (journal.aside === null || /^set-aside-[0-9TZ]+$/.test(journal.aside)) &&
      Number.isSafeInteger(journal.donor) &&
      Number.isSafeInteger(journal.from ?? 0) &&
      typeof journal.base === 'string' &&
      Number.isSafeInteger(journal.attempts),
  });
}
