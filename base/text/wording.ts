/** Small helpers for text that people read. */

/** `1 warning`, `2 warnings` */
export const countOf = (count: number, one: string, many = `${one}s`): string => `${count} ${count === 1 ? one : many}`;

/** `node 2`, `nodes 2 and 3`, `nodes 2, 3 and 4` */
export function nodeList(nodes: readonly number[]): string {
  return nodes.length === 1 ? `node ${nodes[0]}` : `nodes ${nodes.slice(0, -1).join(', ')} and ${nodes.at(-1)}`;
}

/** Gives a clause a capital letter and a full stop. A leading name, such as mysqld or sync_binlog, keeps its case. */
export function sentence(clause: string): string {
  const text = clause.replace(/^(?!mysqld|phxsql)[a-z](?=[a-z]*[ ,:])/, (letter) => letter.toUpperCase());
  return `${text}${/[.?!]$/.test(clause) ? '' : '.'}`;
}

/** `80 ms`, `2.5 s`, `1 min 18 s`, `3 h 5 min`, `2 d 4 h` */
export function durationText(ms: number): string {
  if (ms < 999.5) return `${Math.round(ms)} ms`;
  if (ms < 59_950) return `${(ms / 1000).toFixed(1)} s`;
  const seconds = Math.round(ms / 1000);
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  if (minutes < 60) return `${minutes} min ${seconds % 60} s`;
  return hours < 24 ? `${hours} h ${minutes % 60} min` : `${Math.floor(hours / 24)} d ${hours % 24} h`;
}

/** `2026-01-02 03:04:05Z` */
export const timeText = (wallMs: number): string =>
  new Date(wallMs).toISOString().replace('T', ' ').replace(/\.\d+/, '');

/** `db1:3306`, `[::1]:3306` */
export const addressText = ({ host, port }: Readonly<{ host: string; port: number }>): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

/** Quotes a word where that is needed, so that a printed command can be pasted into a shell. */
export const shellWord = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;

/** `512 B`, `3.2 MiB`, `1.5 GiB` */
export function sizeText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return power === 0 ? `${bytes} B` : `${(bytes / 1024 ** power).toFixed(1)} ${'KMGT'[power - 1]}iB`;
}
