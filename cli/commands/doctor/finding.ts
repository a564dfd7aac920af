/**
 * The result of one check of `phxsql doctor`. An error means that something does not work or will be lost, and a
 * warning that it may.
 */
export type Finding = Readonly<{
  level: 'ok' | 'warning' | 'error';
  check: string;
  /** 0 for the cluster as a whole, or for this machine. */
  node: number;
  what: string;
  /** What to do. It is '' for a check that passed. */
  remedy: string;
}>;

export const ok = (check: string, node: number, what: string): Finding => ({
  level: 'ok',
  check,
  node,
  what,
  remedy: '',
});
export const warning = (check: string, node: number, what: string, remedy: string): Finding => ({
  level: 'warning',
  check,
  node,
  what,
  remedy,
});
export const fault = (check: string, node: number, what: string, remedy: string): Finding => ({
  level: 'error',
  check,
  node,
  what,
  remedy,
});
