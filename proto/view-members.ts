// Reads from a view which members can become master.

import type { MemberStatus, View } from './binlogsvr-types.ts';

export const electableIn = ({ members = [] }: Pick<View, 'members'>): readonly MemberStatus[] =>
  members.filter(({ kind, election, maintenance }) => kind === 'voter' && election !== 'never' && !maintenance);
