import { PhxError } from '../base/errors.ts';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/**
 * Changes a running node's log level. `phxsql log level` calls binlogsvr, which tells the supervisor, which applies the
 * level itself and passes it to its processes, including those that it starts later. The level lasts until the
 * supervisor restarts. PHXSQL_LOG_LEVEL is the level at start.
 */
export type LevelMessage = Readonly<{ kind: 'logLevel'; level: LogLevel; process: string }>;

export function isLevelMessage(message: unknown): message is LevelMessage {
  if (typeof message !== 'object' || message === null) return false;
  const { kind, level, process } = message as Partial<LevelMessage>;
  return kind === 'logLevel' && isLevel(level) && typeof process === 'string';
}

export const isLevel = (level: unknown): level is LogLevel => (LOG_LEVELS as readonly unknown[]).includes(level);

/** Tells whether `wanted` selects a process. '' selects all, and `proxy` includes `proxy-2`. */
export const isMeant = (wanted: string, process: string): boolean =>
  wanted === '' || wanted === process || process.replace(/-\d+$/, '') === wanted;

export function startLevel(env: NodeJS.ProcessEnv = process.env): LogLevel {
  const level = env.PHXSQL_LOG_LEVEL ?? 'info';
  if (isLevel(level)) return level;
  throw new PhxError('CONFIG_INVALID', `PHXSQL_LOG_LEVEL: '${level}' is not one of ${LOG_LEVELS.join(', ')}`);
}

const loggers = new Map<string, (level: LogLevel) => void>();

/** Registers a logger of this process under its component's name. */
export function onLevel(component: string, set: (level: LogLevel) => void): void {
  loggers.set(component, set);
}

/** Changes the level of this process's loggers that the message selects. */
export function heedLevel({ level, process }: LevelMessage): void {
  for (const [component, set] of loggers) if (isMeant(process, component)) set(level);
}

/** Sends the request from binlogsvr to its supervisor. @throws PhxError CONFIG_INVALID */
export function askForLevel(level: string, wanted: string): void {
  if (!isLevel(level))
    throw new PhxError('CONFIG_INVALID', `set log level: '${level}' is not one of ${LOG_LEVELS.join(', ')}`);
  process.send?.({ kind: 'logLevel', level, process: wanted } satisfies LevelMessage, undefined, undefined, () => {});
}
