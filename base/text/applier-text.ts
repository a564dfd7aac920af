/** Describes an applier's error in the same words for the agent, the status and the doctor. */
export function describeApplierError(
  error: Readonly<{ gtid: string; table: string; errno: number; message: string }>,
): string {
  const { gtid, table, errno, message } = error;
  const where = `${gtid === '' ? '' : ` in transaction ${gtid}`}${table === '' ? '' : ` on table ${table}`}`;
  return `applier error ${errno}${where}${message === '' ? '' : ` (${message})`}`;
}

/** The journal says this, and so does the status of a replica that lags meanwhile. */
export const ONE_WORKER_TEXT = "the applier's workers blocked each other, so it uses one worker for a while";
