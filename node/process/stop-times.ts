/** How long each component may take to end by itself, in ms, whoever has asked it to. */
export const STOP_MS = {
  /** Covers closing sessions, giving the epoch back and mysqld's own shutdown. */
  agent: 20_000,
  proxy: 3000,
  binlogsvr: 5000,
  /** Longer than what the operator's hooks have (monitor/hook-runner.ts). */
  monitor: 8000,
} as const;
