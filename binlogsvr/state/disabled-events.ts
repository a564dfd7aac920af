/**
 * The part of the replicated state that lists the disabled events of the event scheduler. A replica's MySQL does not
 * keep that state, so a new master needs this list to know which events to enable.
 */
import { PhxError } from '../../base/errors.ts';
import {
  EVENT_HEADER_BYTES,
  EVENT_TYPE,
  isGtidEvent,
  parseEventHeader,
  parseQuery,
} from '../../mysql/binlog/binlog-event.ts';
import {
  DISABLED_EVENTS_MAX,
  type EventChange,
  type EventName,
  eventChangesOf,
} from '../../mysql/binlog/event-statement.ts';
import { hasDdlXid } from '../../mysql/binlog/query-status.ts';

/** MySQL's limit for an identifier. */
const NAME_CHARS_MAX = 64;

/** Each entry is `schema`.`event`, with the backquotes. */
export type DisabledEvents = readonly string[];

/** The list after the transaction whose bytes are `events`. It is the same object if no event is concerned. */
export function afterTransaction(disabled: DisabledEvents, events: Uint8Array): DisabledEvents {
  const ddl = readable(() => definitionIn(events));
  if (ddl === null) return disabled;
  return eventChangesOf(ddl.sql, ddl.schema, ddl.changedDictionary).reduce(afterChange, disabled);
}

type Definition = Readonly<{ sql: string; schema: string; changedDictionary: boolean }>;

/** The statement of a DDL transaction, which follows its GTID event without a BEGIN. Null for any other transaction. */
function definitionIn(events: Uint8Array): Definition | null {
  if (events.length < EVENT_HEADER_BYTES) return null;
  const first = parseEventHeader(events);
  if (!isGtidEvent(first.type) || first.size + EVENT_HEADER_BYTES > events.length) return null;
  const second = parseEventHeader(events, first.size);
  if (second.type !== EVENT_TYPE.QUERY || first.size + second.size !== events.length) return null;
  const query = events.subarray(first.size);
  const { sql, database } = parseQuery(query);
  return { sql, schema: database, changedDictionary: hasDdlXid(query) };
}

/** A transaction that cannot be parsed is ignored, because an error here would stop every node. */
function readable<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof PhxError) return null;
    throw error;
  }
}

function afterChange(disabled: DisabledEvents, change: EventChange): DisabledEvents {
  // A name this long means that the statement was misread. Every node would store it for ever.
  if (namesIn(change).some((name) => name.length > NAME_CHARS_MAX)) return disabled;
  switch (change.kind) {
    case 'set':
      if (change.enabled === null) return disabled;
      return change.enabled
        ? without(disabled, change)
        : [...without(disabled, change), keyOf(change)].slice(-DISABLED_EVENTS_MAX);
    case 'rename': {
      const kept = without(without(disabled, change.from), change.to);
      return disabled.includes(keyOf(change.from)) ? [...kept, keyOf(change.to)] : kept;
    }
    case 'drop':
      return without(disabled, change);
    case 'dropSchema': {
      const prefix = `${quoted(change.schema)}.`;
      return disabled.some((key) => key.startsWith(prefix))
        ? disabled.filter((key) => !key.startsWith(prefix))
        : disabled;
    }
    default:
      return change satisfies never;
  }
}

function namesIn(change: EventChange): readonly string[] {
  if (change.kind === 'dropSchema') return [change.schema];
  const events = change.kind === 'rename' ? [change.from, change.to] : [change];
  return events.flatMap(({ schema, name }) => [schema, name]);
}

function without(disabled: DisabledEvents, event: EventName): DisabledEvents {
  const key = keyOf(event);
  return disabled.includes(key) ? disabled.filter((each) => each !== key) : disabled;
}

/** Event names are case-insensitive, and schema names are not. */
const keyOf = ({ schema, name }: EventName): string => `${quoted(schema)}.${quoted(name.toLowerCase())}`;

const quoted = (name: string): string => `\`${name.replaceAll('`', '``')}\``;
