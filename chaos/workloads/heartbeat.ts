import { setTimeout as pause } from 'node:timers/promises';
import { Link, StepFailed } from '../target/link.ts';
import { DATABASE, type Stage } from './workload.ts';

// This file holds the writes by which the recovery time is judged.

export const HEARTBEAT_TABLE = 'CREATE TABLE heartbeat (id BIGINT AUTO_INCREMENT PRIMARY KEY)';
const PACE_MS = 250;

/**
 * Starts one writer at each node's read-write port. The workloads' clients cannot show when writes are possible,
 * because all of them may be waiting for a faulty node, or for the locks of its sessions.
 */
export const heartbeats = (stage: Stage): readonly Promise<void>[] =>
  stage.target.endpoints('rw').map((_, home) => write(stage, home));

async function write({ target, writer, stopped }: Stage, home: number): Promise<void> {
  while (!stopped()) {
    // A link that failed to connect would move on to another node, so each attempt gets a new one.
    const link = new Link(target, 'rw', home, [], DATABASE);
    try {
      await link.open();
      while (!stopped()) {
        const began = writer.now();
        await link.query('INSERT INTO heartbeat VALUES ()', [], 'commit');
        const time = writer.now();
        writer.write({ type: 'heartbeat', time, port: link.port, took: time - began });
        await pause(PACE_MS);
      }
    } catch (error) {
      if (!(error instanceof StepFailed)) throw error;
      await pause(PACE_MS);
    } finally {
      link.drop();
    }
  }
}
