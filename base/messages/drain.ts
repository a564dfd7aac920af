// What the proxies, binlogsvr and the commands share about the drain of a switchover.

export const DEFAULT_DRAIN_MS = 1000;
export const DRAIN_MS_MAX = 60_000;
/** After the limit of a drain, the statements that are under way get this long for their answers. */
export const LAST_ANSWERS_MS = 250;

/**
 * What mysqld says about a session.
 *
 * - `idle`: it waits for a command, and has no transaction and no table locks.
 * - `open`: it waits for a command inside a transaction, or holds table locks.
 * - `running`: it runs a statement, and needs nothing more from its client to finish that.
 * - `unknown`: it is logging in or still receiving a request, or mysqld cannot tell.
 */
export type SessionState = 'idle' | 'open' | 'running' | 'unknown';
