// Presses Ctrl-C in each phase of `phxsql chaos`. Every statement of its clients would be a step for `interruptions`.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Summary } from '../../../chaos/report/summary.ts';
import { program, TestCluster } from '../../support/cluster.ts';
import { statFieldsOf } from '../../support/process-stat.ts';
import { eventually } from '../../support/wait.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ config: '[chaos]\nallow = true\n', longLease: true });
});
afterAll(() => cluster?.destroy());

type Phase = Readonly<{ faults: string; hasBegun: (said: string) => boolean | Promise<boolean>; made: number }>;

const PHASES: Readonly<Record<string, Phase>> = {
  'it creates its tables': { faults: 'kill-node', hasBegun: (said) => said.includes('seed 1: '), made: 0 },
  'its clients run without faults': { faults: 'none', hasBegun: (said) => /^\d+ s: \d+ ok/m.test(said), made: 0 },
  'a node is frozen': { faults: 'pause-node', hasBegun: (said) => said.includes(': pause-node, '), made: 1 },
  'it adds a member': { faults: 'members', hasBegun: async () => (await cluster.status()).nodes.length > 3, made: 1 },
};

test.each(Object.entries(PHASES))(
  'chaos heals the cluster and finds nothing after Ctrl-C while %s',
  async (_, phase) => {
    const out = join(cluster.dir, `chaos-${phase.faults}`);
    const args = ['chaos', '--minutes', '60', '--seed', '1', '--faults', phase.faults, '--out', out];
    const child = spawn(process.execPath, [program(), ...args, '--dir', cluster.dir], { detached: true });
    onTestFinished(() => void child.kill('SIGKILL'));
    const closed = once(child, 'close');
    let said = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (said += chunk));
    await eventually('the phase has begun', async () => child.exitCode !== null || (await phase.hasBegun(said)));
    expect(child.exitCode, said).toBeNull();
    expect(said).not.toContain('healing');
    // Like a terminal, the test signals the command's children too.
    process.kill(-(child.pid as number), 'SIGINT');
    expect((await closed)[0], said).toBe(1);

    const { interrupted, found, verdicts, injected }: Summary = JSON.parse(
      readFileSync(join(out, 'verdict.json'), 'utf8'),
    );
    expect({ interrupted, found }, said).toEqual({ interrupted: true, found: [] });
    expect(verdicts.filter(({ valid }) => valid === false)).toEqual([]);
    expect(injected[phase.faults] ?? 0).toBe(phase.made);
    const { nodes } = await cluster.healthy();
    expect(nodes.map(({ kind }) => kind)).toEqual(['voter', 'voter', 'voter']);
    expect((await cluster.processes()).filter((pid) => statFieldsOf(pid)[0] === 'T')).toEqual([]);
  },
);
