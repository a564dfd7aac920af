/** How `phxsql promote` tells the results of `phxsql verify --source`. */
import { timeText } from '../../../base/text/wording.ts';
import type { Source } from '../../../mysqld/standby-source.ts';

export function verifiedText({ verifiedAt, differedAt }: Source): string {
  const passed = verifiedAt === undefined ? 'has not passed yet' : `last passed at ${timeText(verifiedAt)}`;
  if (differedAt === undefined) return `phxsql verify --source ${passed}.`;
  return `warning: phxsql verify --source found a difference at ${timeText(differedAt)}. It ${passed}.`;
}

export function verifiedJson({ verifiedAt, differedAt }: Source): Record<'verifiedAt' | 'differedAt', string | null> {
  const iso = (time?: number): string | null => (time === undefined ? null : new Date(time).toISOString());
  return { verifiedAt: iso(verifiedAt), differedAt: iso(differedAt) };
}
