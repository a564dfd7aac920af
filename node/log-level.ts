import { PhxError } from '../base/errors.ts';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/**
 * How much a node logs, changed while it runs:
 *
 *    phxsql log level ──RPC──► binlogsvr ──IPC──► supervisor ──IPC──► every process it is meant for, the supervisor itself
 *
 * A process that is started later hears it from the supervisor; the supervisor's own restart ends it. PHXSQL_LOG_LEVEL is what all begin with.
 */
export type LevelMessage = Readonly<{ kind: 'logLevel'; level: LogLevel; process: string }>;

export function isLevelMessage(message: unknown): message is LevelMessage {
  if (typeof message !== 'object' || message === null) return false;
  const { kind, level, process } = message as Partial<LevelMessage>;
  return kind === 'logLevel' && isLevel(level) && typeof process === 'string';
}

export const isLevel = (level: unknown): level is LogLevel => (LOG_LEVELS as readonly unknown[]).includes(level);

/** proxy-2 is one of the proxies, too. */
export const isMeant = (wanted: string, process: string): boolean =>
  wanted === '' || wanted === process || process.replace(/-\d+$/, '') === wanted;

export function startLevel(env: NodeJS.ProcessEnv = process.env): LogLevel {
  const level = env.PHXSQL_LOG_LEVEL ?? 'info';
  if (isLevel(level)) return level;
  throw new PhxError('CONFIG_INVALID', `PHXSQL_LOG_LEVEL: '${level}' is none of ${LOG_LEVELS.join(', ')}`);
}

const loggers = new Map<string, (level: LogLevel) => void>();

/** The logger of this process under that name. */
export function onLevel(component: string, set: (level: LogLevel) => void): void {
  loggers.set(component, set);
}

/** Changes what this process logs, if it is meant. */
export function heedLevel({ level, process }: LevelMessage): void {
  for (const [component, set] of loggers) if (isMeant(process, component)) set(level);
}

/** Said by binlogsvr, to its supervisor. @throws PhxError CONFIG_INVALID */
export function askForLevel(level: string, wanted: string): void {
  if (!isLevel(level))
    throw new PhxError('CONFIG_INVALID', `set log level: '${level}' is none of ${LOG_LEVELS.join(', ')}`);
  process.send?.({ kind: 'logLevel', level, process: wanted } satisfies LevelMessage, undefined, undefined, () => {});
}
