import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../base/brands.ts';
import { PhxError } from '../../../../../base/errors.ts';
import { VoterChange } from '../../../../../binlogsvr/core/members/membership-change.ts';
import type { MembershipPort } from '../../../../../binlogsvr/core/members/membership-service.ts';
import { mastered } from '../../../../script/steps.ts';
import { MEMBERS, memberOf, storeOf } from '../history/scene.ts';
import { Leader } from './leader.ts';

test('a voter is removed only once most of the others hold the whole log', async () => {
  const world = await mastered();
  const VALUES = ['accept', 'learned', 'commit'];
  let isBehind = true;
  world.tamper = (_, to, message) => (isBehind && to === 3 && VALUES.includes(message.kind) ? null : message);
  await world.append(1);
  const remove = () => world.done(world.at(1).membership.remove(nodeId(2), 5000));
  expect(await remove()).toMatchObject({ accepted: false, reason: 'only 1 of the 2 future voters have caught up' });
  expect(world.at(1).state.members).toHaveLength(3);
  isBehind = false;
  await world.append(1);
  await world.until('node 3 has caught up', () => world.allApplied(world.at(1).state.appliedIndex));
  expect(await remove()).toMatchObject({ accepted: true });
});

describe('a change of the voters', () => {
  function remove(leader: Leader, node = 2, more: Partial<MembershipPort> = {}) {
    const value = { kind: 'removeMember', node: nodeId(node), configVersion: 4 } as const;
    return leader.end(new VoterChange(leader.port(more)).make(() => value, leader.clock.now() + 5000));
  }

  test('is proposed alone, under a hold, after the values in flight have reached the new voters', async () => {
    const leader = new Leader();
    leader.inFlight = 1;
    const change = remove(leader);
    await leader.run(50);
    expect([leader.isHeld, leader.proposed]).toEqual([true, []]);
    leader.apply({ kind: 'noop' });
    leader.inFlight = 0;
    leader.behind.set(3, 1);
    await leader.run(50);
    expect(leader.proposed).toEqual([]);
    leader.behind.clear();
    expect(await change).toMatchObject({ accepted: true });
    expect([leader.wereHeld, leader.isHeld]).toEqual([[true], false]);
  });

  test.each<[string, (leader: Leader) => unknown, string]>([
    ['a value stays in flight', (leader) => Object.assign(leader, { inFlight: 1 }), 'BUSY'],
    ['the leadership is lost', (leader) => Object.assign(leader, { leading: false }), 'NOT_LEADER'],
    ['a needed voter lacks a value', (leader) => leader.behind.set(3, 1), 'BUSY'],
    ['a needed voter leaves', (leader) => leader.peers.delete(3), 'BUSY'],
    ['a needed voter returns with another store', (leader) => leader.connect(3, { storeId: 'new' }), 'BUSY'],
  ])('is not proposed if, during the hold, %s', async (_, happen, code) => {
    const leader = new Leader();
    leader.inFlight = 1;
    const change = remove(leader);
    leader.inFlight = 0;
    happen(leader);
    expect(await change).toMatchObject({ code });
    expect([leader.proposed, leader.isHeld]).toEqual([[], false]);
  });

  test('is proposed exactly if most of the new voters are connected and have the log, whatever learners do', async () => {
    for (const size of [2, 3, 4, 5]) {
      for (let able = 1; able <= size; able += 1) {
        for (const isAway of [true, false]) {
          const voters = Array.from({ length: size + 1 }, (_, i) => memberOf(i + 1));
          const leader = new Leader({ members: [...voters, memberOf(9, { kind: 'learner' })] });
          for (let node = able + 1; node <= size; node += 1) {
            if (isAway) leader.peers.delete(node);
            else leader.behind.set(node, 1);
          }
          const outcome = able > size / 2 ? { accepted: true } : { code: isAway ? 'MEMBER_REFUSED' : 'BUSY' };
          expect(await remove(leader, size + 1), `${able} of ${size}`).toMatchObject(outcome);
        }
      }
    }
  });

  test('needs no voter that was declared lost', async () => {
    const leader = new Leader();
    leader.peers.clear();
    expect(await remove(leader, 2, { lost: [storeOf(2), storeOf(3)] })).toMatchObject({ accepted: true });
  });

  test('is not proposed if the log would refuse it', async () => {
    const leader = new Leader({ members: MEMBERS, configVersion: 5 });
    expect([await remove(leader), leader.proposed]).toMatchObject([{ code: 'NOT_SUCCESSOR' }, []]);
  });

  test('ends the hold if its outcome is unknown', async () => {
    const leader = new Leader();
    leader.choose = () => Promise.reject(new PhxError('TIMEOUT', 'no answer'));
    expect([await remove(leader), leader.isHeld]).toMatchObject([{ code: 'TIMEOUT' }, false]);
  });

  test.each([
    [{ leading: true, campaigning: false }, { accepted: true }],
    [{ leading: false, campaigning: false }, { code: 'TIMEOUT' }],
    [{ leading: false, campaigning: true }, { code: 'TIMEOUT' }],
  ])('is reported only by a node that leads the new voters (%j)', async (later, outcome) => {
    const leader = new Leader();
    leader.choose = async (value) => {
      Object.assign(leader, { leading: false, campaigning: true });
      return leader.apply(value);
    };
    const change = remove(leader);
    await leader.run(100);
    Object.assign(leader, later);
    expect(await change).toMatchObject(outcome);
  });
});
