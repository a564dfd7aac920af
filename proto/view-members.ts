// Reads from a view which members can become master.

import { mayBeElected } from '../base/electable.ts';
import type { MemberStatus, View } from './binlogsvr-types.ts';

export const electableIn = ({ members = [] }: Pick<View, 'members'>): readonly MemberStatus[] =>
  members.filter(mayBeElected);
