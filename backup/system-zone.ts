/** The binlog calls a server's own time zone only SYSTEM, so a replay has to run in the zone of the cluster's hosts. */
import * as z from 'zod';
import { PhxError } from '../base/errors.ts';
import type { Query } from '../mysqld/mysqld-admin.ts';

/** A zone's abbreviation changes with the season, so zones are told apart by their offsets at these times (UTC). */
const TIMES = ['2025-01-15 12:00:00', '2025-07-15 12:00:00'];

/** `offsets` are in minutes east of UTC. */
export const systemZoneSchema = z.object({ name: z.string(), offsets: z.array(z.int()) });
type SystemZone = z.infer<typeof systemZoneSchema>;

export async function systemZoneOf(query: Query): Promise<SystemZone> {
  const offsets = TIMES.map((time) => `TIMESTAMPDIFF(MINUTE, '${time}', CONVERT_TZ('${time}', '+00:00', 'SYSTEM'))`);
  const [row] = await query(`SELECT @@system_time_zone AS name, CONCAT_WS(' ', ${offsets.join(', ')}) AS offsets`);
  return { name: String(row?.['name']), offsets: String(row?.['offsets']).split(' ').map(Number) };
}

/** A mysqld that this process starts has the same zone as the process. @throws PhxError CONFIG_INVALID */
export function requireSystemZone({ name, offsets }: SystemZone): void {
  if (TIMES.every((time, i) => -new Date(`${time}Z`).getTimezoneOffset() === offsets[i])) return;
  const [january, july] = offsets.map((minutes) => `UTC${minutes < 0 ? '' : '+'}${minutes / 60}`);
  const zone = `${name} (${january} in January, ${july} in July)`;
  throw new PhxError(
    'CONFIG_INVALID',
    `The cluster ran in the time zone ${zone} and this machine does not, so a replay could compute other values.`,
    {
      hint: "Repeat the command with the name of the cluster's zone in the variable TZ, such as TZ=UTC or TZ=Europe/Berlin.",
    },
  );
}
