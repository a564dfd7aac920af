import { describe, expect, it } from 'vitest';
import { epochOf, instanceId, nodeId } from '../../../../../base/brands.ts';
import { HOLD_MS_MAX, LogHold } from '../../../../../binlogsvr/core/log/log-hold.ts';
import { DumpStream } from '../../../../../binlogsvr/dump/dump-stream.ts';
import { GtidSet } from '../../../../../mysql/gtid/gtid-set.ts';
import { AppendGate } from '../../../../../sync/append-gate.ts';
import { HandClock } from '../../../../support/fakes/hand-clock.ts';
import { MemoryLog } from '../../../../support/fakes/memory-log.ts';

class Heard extends MemoryLog {
  readonly listeners = new Set<() => void>();
  override apply(value: Parameters<MemoryLog['apply']>[0]) {
    const applied = super.apply(value);
    for (const listener of this.listeners) listener();
    return applied;
  }
}

function held() {
  const log = new Heard();
  log.apply({ kind: 'baseline', node: nodeId(1), gtidSet: '', members: [{ node: nodeId(1), storeId: 's1' }] });
  log.apply({ kind: 'elect', node: nodeId(1), basedOnEpoch: epochOf(0), executedUpTo: instanceId(1) });
  const clock = new HandClock();
  const onChange = (listener: () => void) => {
    log.listeners.add(listener);
    return () => void log.listeners.delete(listener);
  };
  const renew = () => log.apply({ kind: 'renew', epoch: epochOf(1), renewal: log.state.renewal + 1, incarnation: 1 });
  const asked = { takesOver: false };
  const hold = new LogHold({ source: log, clock, onChange, takesOver: () => asked.takesOver });
  return { log, clock, renew, asked, hold };
}

const where = (log: MemoryLog, epoch = 1) => ({
  epoch,
  at: log.state.appliedIndex,
  appendSeq: log.state.appendSeq,
});

describe('a held log', () => {
  it('ends at the held position for its readers until it is released', async () => {
    const { log, hold, renew } = held();
    const stream = await DumpStream.open(hold, { kind: 'gtid', has: GtidSet.EMPTY }, { serverId: 1, crc: true });
    const id = hold.hold(where(log), 1000);
    const at = log.state.appliedIndex;
    renew();
    expect(await hold.readLog(instanceId(at + 1), 1000)).toEqual([]);
    expect((await hold.readLog(instanceId(1), 1000)).map(({ instance }) => instance)).toEqual([1, 2]);
    for await (const _ of stream.events()) void _;
    let woke = false;
    const waiting = stream.wait(new AbortController().signal).then(() => {
      woke = true;
    });
    await Promise.resolve();
    expect(woke).toBe(false);
    expect(hold.end(id)).toBe(true);
    await waiting;
    expect((await hold.readLog(instanceId(at + 1), 1000)).length).toBe(1);
    expect(hold.end(id)).toBe(false);
  });

  it('is moved to a later place without a moment in which it is free', async () => {
    const { log, hold, renew } = held();
    const first = hold.hold(where(log), 1000);
    renew();
    const later = where(log);
    renew();
    expect(() => hold.hold(later, 1000)).toThrow('another hold is active');
    const second = hold.hold(later, 1000, first);
    expect((await hold.readLog(instanceId(1), 1000)).at(-1)?.instance).toBe(later.at);
    expect([hold.end(first), hold.end(second)]).toEqual([false, true]);
  });

  it('goes on, and is not held again, while its node is asked to take over', async () => {
    const { log, hold, renew, asked } = held();
    const id = hold.hold(where(log), 1000);
    asked.takesOver = true;
    renew();
    expect((await hold.readLog(log.state.appliedIndex, 1000)).length).toBe(1);
    expect(hold.end(id)).toBe(false);
    expect(() => hold.hold(where(log), 1000)).toThrow();
  });

  it('is released when its time is over or the master changes', async () => {
    const { log, hold, clock } = held();
    const first = hold.hold(where(log), 500);
    expect(() => hold.hold(where(log), 500)).toThrow(expect.objectContaining({ code: 'BUSY' }));
    await clock.pass(500);
    expect(hold.end(first)).toBe(false);
    const second = hold.hold(where(log), 500);
    log.apply({ kind: 'fence', epoch: epochOf(1), basedOnRenewal: log.state.renewal, by: nodeId(1), release: true });
    expect(hold.end(second)).toBe(false);
    expect(log.listeners.size).toBe(0);
    expect(() => hold.hold(where(log), 500)).toThrow(expect.objectContaining({ code: 'WRONG_EPOCH' }));
  });

  it('cannot be held at a position that the log has passed, because later transactions may have been sent', () => {
    const { log, hold } = held();
    expect(() => hold.hold({ ...where(log), appendSeq: log.state.appendSeq - 1 }, 500)).toThrow(
      expect.objectContaining({ code: 'BUSY' }),
    );
  });

  it('is not moved to an earlier place, or taken for another epoch', () => {
    const { log, hold } = held();
    const later = { ...where(log), appendSeq: 5 };
    expect(() => hold.hold(where(log, 2), 500)).toThrow(expect.objectContaining({ code: 'WRONG_EPOCH' }));
    const id = hold.hold(later, 500);
    expect(() => hold.hold({ ...later, appendSeq: 4 }, 500, id)).toThrow('already advanced');
    expect(hold.end(id)).toBe(true);
  });

  it('outlasts changes within its epoch and the time of the hold before it, but not the longest time', async () => {
    const { log, hold, clock, renew } = held();
    const first = hold.hold(where(log), 500);
    hold.hold(where(log), 10 * HOLD_MS_MAX, first);
    renew();
    const beyond = () => hold.readLog(log.state.appliedIndex, 1000);
    await clock.pass(HOLD_MS_MAX - 1);
    expect(await beyond()).toEqual([]);
    expect(log.listeners.size).toBe(1);
    await clock.pass(1);
    expect(await beyond()).toHaveLength(1);
  });

  it('does not count as kept if its node began to take over unnoticed', () => {
    const { log, hold, asked } = held();
    const id = hold.hold(where(log), 500);
    asked.takesOver = true;
    expect(hold.end(id)).toBe(false);
  });

  it('wakes a reader that is before the held position, and none that is at it', async () => {
    const { log, hold, clock, renew } = held();
    const { at } = where(log);
    hold.hold(where(log), 1000);
    renew();
    const woken: number[] = [];
    for (const beyond of [at - 1, at])
      void hold.waitApplied(instanceId(beyond), new AbortController().signal).then(() => woken.push(beyond));
    await clock.pass(999);
    expect(woken).toEqual([at - 1]);
    await clock.pass(1);
    expect(woken).toEqual([at - 1, at]);
  });

  it('a reader that waits and leaves is let go', async () => {
    const { log, hold } = held();
    hold.hold(where(log), 1000);
    const leave = new AbortController();
    const waiting = hold.waitApplied(log.state.appliedIndex, leave.signal);
    leave.abort();
    await expect(waiting).rejects.toMatchObject({ code: 'CANCELLED' });
  });
});

describe('held appends', () => {
  it('the hold begins when the appends in flight have finished, and later ones wait', async () => {
    const { log, clock } = held();
    const gate = new AppendGate(log, clock);
    const { promise, resolve } = Promise.withResolvers<void>();
    log.gate = promise;
    const before = gate.append(1, log.state.appendSeq, []);
    let closed = 0;
    const closing = gate.close(500).then((id) => {
      closed = id;
    });
    await Promise.resolve();
    expect(closed).toBe(0);
    log.gate = null;
    resolve();
    await before;
    await closing;
    expect(closed).toBeGreaterThan(0);
    const at = log.state.appliedIndex;
    const later = gate.append(1, log.state.appendSeq, []);
    await Promise.resolve();
    expect(log.state.appliedIndex).toBe(at);
    expect(gate.open(closed)).toBe(true);
    await later;
    expect(log.state.appliedIndex).toBe(at + 1);
  });

  it('an append that comes as the gate opens does not overtake those that were held', async () => {
    const { log, clock } = held();
    const order: number[] = [];
    const append = async (_epoch: number, follows: number) => ({
      accepted: order.push(follows) > 0,
      code: null,
      reason: '',
    });
    const gate = new AppendGate({ awaitOlderAppends: (epoch) => log.awaitOlderAppends(epoch), append }, clock);
    const id = await gate.close(500);
    const waiting = [gate.append(1, 0, []), gate.append(1, 1, [])];
    gate.open(id);
    const answered: number[] = [];
    await Promise.all([...waiting, gate.append(1, 2, [])].map((each, i) => each.then(() => answered.push(i))));
    expect({ order, answered }).toEqual({ order: [0, 1, 2], answered: [0, 1, 2] });
  });

  it('neither clients nor the caller wait longer than the hold may last', async () => {
    const { log, clock } = held();
    const gate = new AppendGate(log, clock);
    log.gate = new Promise(() => {});
    void gate.append(1, log.state.appendSeq, []);
    const refused = expect(gate.close(500)).rejects.toMatchObject({ code: 'BUSY' });
    await clock.pass(500);
    await refused;
    log.gate = null;
    const id = await new AppendGate(log, clock).close(60_000);
    await clock.pass(1_000);
    expect(gate.open(id)).toBe(false);
  });
});
