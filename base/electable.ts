/** Says which members the operator's settings allow to become master. binlogsvr/core/lease/successor.ts ranks them. */

/** A member as the log or a view has it. The log omits the defaults. */
export type Seat = Readonly<{ kind?: string; election?: string; maintenance?: boolean }>;

export const mayBeElected = ({ kind = 'voter', election, maintenance }: Seat): boolean =>
  kind === 'voter' && election !== 'never' && !maintenance;
