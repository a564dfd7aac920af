import type { AgentReport } from '../../../proto/binlogsvr-types.ts';

/** Returns the report of a healthy replica's agent. The fields in `more` override the defaults. */
export function replicaReport(more: Partial<AgentReport> = {}): AgentReport {
  return {
    role: 'replica',
    reason: '',
    gtidExecuted: '',
    servingReads: true,
    servingWrites: false,
    epoch: 0,
    attachEpoch: 0,
    mysqlSocket: '',
    mysqldPid: 1,
    ioRunning: true,
    sqlRunning: true,
    pinned: '',
    incarnation: 1,
    ...more,
  };
}
