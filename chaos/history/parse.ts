import { PhxError, reasonOf } from '../../base/errors.ts';
import { HISTORY_VERSION, type HistoryEvent, type OperationEvent } from './event.ts';

// This file parses and validates the lines of a history file.

/** No valid line is longer than this, because the workloads limit the size of the lists that they read whole. */
export const LINE_CHARS_MAX = 16 * 1024 * 1024;

const OPERATION_TYPES: ReadonlySet<unknown> = new Set(['invoke', 'ok', 'fail', 'info']);
const PHASES: ReadonlySet<unknown> = new Set(['begin', 'end']);

/**
 * Parses one line of a history. Returns null for an event type that this version does not know.
 * @throws PhxError CONFIG_INVALID, which names the line and the field
 */
export function parseLine(line: string, number: number): HistoryEvent | null {
  if (line.length > LINE_CHARS_MAX) throw bad(number, `longer than ${LINE_CHARS_MAX} characters`);
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch (error) {
    throw bad(number, `not JSON (${reasonOf(error)})`);
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw bad(number, 'not an object');
  const event = value as Record<string, unknown>;
  const need = (name: string, holds: boolean, what: string): void => {
    if (!holds) throw bad(number, `${name} is not ${what}`);
  };
  const { type } = event;
  if (type === 'history') {
    need('version', event['version'] === HISTORY_VERSION, `${HISTORY_VERSION}, the only one this program reads`);
    need('seed', Number.isSafeInteger(event['seed']), 'an integer');
    need('target', typeof event['target'] === 'string', 'a string');
    need('startedAt', typeof event['startedAt'] === 'string', 'a string');
    for (const name of ['workloads', 'kinds']) need(name, isNames(event[name] ?? []), 'a list of strings');
    need('leaseMs', isCount(event['leaseMs'] ?? 0), 'a number');
    const ports = event['ports'] ?? {};
    need('ports', typeof ports === 'object' && Object.values(ports).every(isNames), 'lists of strings by workload');
    return event as HistoryEvent;
  }
  if (OPERATION_TYPES.has(type)) {
    need('process', isCount(event['process']), 'a process number');
    needTime(event, need);
    for (const name of ['workload', 'f', 'port']) need(name, typeof event[name] === 'string', 'a string');
    need('error', event['error'] === undefined || typeof event['error'] === 'string', 'a string');
    return event as OperationEvent;
  }
  if (type === 'fault') {
    needTime(event, need);
    need('id', isCount(event['id']), 'a number');
    need('kind', typeof event['kind'] === 'string', 'a string');
    need('phase', PHASES.has(event['phase']), 'begin or end');
    need('detail', typeof event['detail'] === 'string', 'a string');
    need('made', event['made'] === undefined || isCount(event['made']), 'nanoseconds since the run began');
    need('harm', event['harm'] === undefined || isHarm(event['harm']), 'the harm of a fault');
    return event as HistoryEvent;
  }
  if (type === 'heartbeat') {
    needTime(event, need);
    need('port', typeof event['port'] === 'string', 'a string');
    need('took', isCount(event['took']), 'a number');
    return event as HistoryEvent;
  }
  if (type === 'voters') {
    needTime(event, need);
    need('paused', typeof event['paused'] === 'boolean', 'true or false');
    need('voters', isListOf(event['voters'], isNodeFacts), 'a list of voters');
    return event as HistoryEvent;
  }
  if (type === 'status') {
    needTime(event, need);
    need('took', isCount(event['took']), 'a number');
    for (const name of ['severity', 'text']) need(name, typeof event[name] === 'string', 'a string');
    need('alarms', isNames(event['alarms']), 'a list of strings');
    return event as HistoryEvent;
  }
  if (type === 'master') {
    needTime(event, need);
    need('node', event['node'] === null || isCount(event['node']), 'a node or null');
    need('epoch', isCount(event['epoch']), 'a number');
    return event as HistoryEvent;
  }
  if (type === 'missed') {
    needTime(event, need);
    need('id', isCount(event['id']), 'a number');
    for (const name of ['kind', 'why']) need(name, typeof event[name] === 'string', 'a string');
    return event as HistoryEvent;
  }
  if (type === 'note' || type === 'found' || type === 'help') {
    needTime(event, need);
    need('text', typeof event['text'] === 'string', 'a string');
    return event as HistoryEvent;
  }
  if (type === 'end') {
    needTime(event, need);
    need('interrupted', typeof event['interrupted'] === 'boolean', 'true or false');
    return event as HistoryEvent;
  }
  need('type', typeof type === 'string', 'a string');
  return null;
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;

const isListOf = (value: unknown, holds: (each: unknown) => boolean): boolean =>
  Array.isArray(value) && value.every(holds);

const isNames = (value: unknown): boolean => isListOf(value, (each) => typeof each === 'string');

const isNodes = (value: unknown): boolean => isListOf(value, isCount);

function isHarm(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const { down = [], unusable = [], slow = [], cuts = [], roundTripMs = 0 } = value as Record<string, unknown>;
  return [down, unusable, slow].every(isNodes) && isListOf(cuts, isNodes) && isCount(roundTripMs);
}

function isNodeFacts(value: unknown): boolean {
  const { id, executedIndex, lagMs, votes, serves, elected } = (value ?? {}) as Record<string, unknown>;
  return (
    [id, executedIndex, lagMs].every(Number.isFinite) &&
    [votes, serves, elected].every((each) => typeof each === 'boolean')
  );
}

function needTime(event: Record<string, unknown>, need: (name: string, holds: boolean, what: string) => void): void {
  need('time', isCount(event['time']), 'nanoseconds since the run began');
}

export function bad(line: number, what: string): PhxError {
  return new PhxError('CONFIG_INVALID', `read history, line ${line}: ${what}`, {
    hint: 'chaos/history/event.ts tells the format',
  });
}
