import { expect, it } from 'vitest';
import { noMember } from '../../../cli/commands/member/goals.ts';
import { endedWithContainer, isGone } from '../../chaos/docker/containers.ts';

it('a node is gone when most of the others know of no such member', () => {
  const { message: gone } = noMember({ nodes: [], members: [], configVersion: 1, replies: new Map() }, 4);
  const down = 'docker exec phxchaos1-node2-1: 1: phxsql: no member of the cluster answers';
  expect(isGone([gone, gone, gone])).toBe(true);
  expect(isGone([gone, down, gone])).toBe(true);
  expect(isGone([gone, down, down])).toBe(false);
  expect(isGone([down, down, down])).toBe(false);
});

it('a command is repeated if its container stopped while it ran, but not if it was refused', () => {
  const exec = (said: string): boolean => endedWithContainer(`docker exec phxchaos1-node4-1 phxsql: ${said}`);
  expect(exec('137: node 4: its MySQL lacks 5694 instances')).toBe(true);
  expect(exec('1: Error response from daemon: container 0a1b is not running')).toBe(true);
  expect(exec('1: Error response from daemon: Container 0a1b is paused, unpause the container before exec')).toBe(true);
  expect(exec('126: OCI runtime exec failed: exec failed: unable to start container process: setns')).toBe(true);
  expect(exec('126: cannot exec in a stopped state: unknown')).toBe(true);
  expect(exec('1: phxsql: 5 of 5 members: remove one first')).toBe(false);
  expect(exec('1: phxsql: node 4 did not join within 200 s; node 2 answered 137: no')).toBe(false);
  expect(endedWithContainer('')).toBe(false);
});
