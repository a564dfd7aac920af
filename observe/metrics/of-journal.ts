import type { JournalFile } from '../journal/journal-file.ts';
import type { Sample } from './measures.ts';

/** The number of events that a process has written to the journal, by their kind. */
export function eventSamples(process: string, journal: Pick<JournalFile, 'counts'> | null): readonly Sample[] {
  return [...(journal?.counts ?? [])].map(
    ([kind, value]): Sample => ({ name: 'phxsql_events_total', labels: { process, kind }, value }),
  );
}
