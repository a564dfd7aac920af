/** Compares the databases, views, routines, triggers and events of two running sides. */
import type { Definition } from '../../compare/definition.ts';
import { lastingDifferences, readBoth, unequalEntries } from './lasting-differences.ts';
import type { ProofReader } from './proof-reader.ts';
import type { StandbySnapshots } from './standby-snapshots.ts';

/** For each kind of mysql.phxsql_describe, what messages call one such object, and what DROP calls it. */
const KINDS: Readonly<Record<string, readonly [word: string, keyword: string]>> = {
  schemas: ['database', 'DATABASE'],
  views: ['view', 'VIEW'],
  routines: ['routine', 'PROCEDURE or FUNCTION'],
  triggers: ['trigger', 'TRIGGER'],
  events: ['event', 'EVENT'],
};

/** What a logical copy words differently, because it is made from the text that the source shows. */
const WORDINGS: Readonly<Record<string, RegExp>> = {
  // MySQL shows a comma in FROM as a join, and that join, when it is read again, in parentheses.
  views: /[()]/g,
  // A parameter from before MySQL 8.0.19 keeps a display width that CREATE no longer stores.
  routines: /(?<="(?:\w*int|year))\(\d+\)/g,
};

/** `name` is such as "view shop.named", and `what` completes "it". */
export type ObjectDifference = Readonly<{ name: string; what: string; todo: string }>;

export async function compareObjects(snapshots: StandbySnapshots): Promise<readonly ObjectDifference[]> {
  const { origin, copy } = snapshots.sides;
  const found: ObjectDifference[] = [];
  for (const [kind, [word, keyword]] of Object.entries(KINDS)) {
    const look = () => readBoth(snapshots, (reader) => objectsAt(reader, kind));
    for (const [name, has] of await lastingDifferences(async () => unequalEntries(await look(), Object.is))) {
      const drop = `run DROP ${keyword} IF EXISTS for it on ${origin.name}`;
      const again =
        kind === 'schemas'
          ? `run CREATE DATABASE IF NOT EXISTS and then ALTER DATABASE for it on ${origin.name}, both with its COLLATE`
          : `${drop}, and create it again`;
      const what =
        has.origin === undefined
          ? `exists only on ${copy.name}`
          : has.copy === undefined
            ? `is missing on ${copy.name}`
            : `has another definition on ${copy.name}`;
      found.push({ name: `${word} ${name}`, what, todo: has.origin === undefined ? drop : again });
    }
  }
  return found;
}

/** Schema mysql has the routines of a cluster or of a hosted service. */
async function objectsAt(reader: ProofReader, kind: string): Promise<Definition> {
  const objects = [...(await reader.objects(kind))].filter(
    ([name]) => kind === 'schemas' || !name.startsWith('mysql.'),
  );
  const wording = WORDINGS[kind];
  return new Map(objects.map(([name, facts]) => [name, wording === undefined ? facts : facts.replaceAll(wording, '')]));
}
