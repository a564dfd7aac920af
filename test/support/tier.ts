/** True under `npm run test:full`, which runs the full number of repetitions. `npm test` runs fewer. */
export const FULL = process.env['PHXSQL_TIER'] === 'full';

export function count(full: number, quick: number): number {
  return FULL ? full : quick;
}
