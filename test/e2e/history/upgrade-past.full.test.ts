// A cluster of version 0.4.0 gets its history by an upgrade, and nothing in its past raises an alarm.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { noteFromText } from '../../../base/history/data-note.ts';
import { configFileOf, existingCluster, writeCluster } from '../../../cli/local/cluster-dir.ts';
import { nodePaths } from '../../../mysqld/host/files/node-paths.ts';
import { program, TestCluster } from '../../support/cluster.ts';
import { TEST_ROOT_PASSWORD } from '../../support/evidence/node-logs.ts';
import { buildUnavailable, compileBuild, FIFTH_RELEASE } from '../../support/older-build.ts';
import { PlainServer } from '../../support/plain-server.ts';
import { requireInCi } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';
import { RunningNode } from '../cluster/upgrade-nodes.ts';
import { insert, rowsAt, setAsideOn, TABLE } from './disks.ts';

describe.runIf(requireInCi(buildUnavailable(FIFTH_RELEASE)))(`a cluster of release ${FIFTH_RELEASE}`, () => {
  let home: string;
  let release: string;
  const rows: number[] = [];

  beforeAll(() => {
    home = mkdtempSync(join(tmpdir(), 'phx-e2e-past-'));
    release = compileBuild(FIFTH_RELEASE, join(home, 'release'));
  });
  afterAll(() => rmSync(home, { recursive: true, force: true }));

  const write = async (cluster: TestCluster): Promise<void> =>
    void rows.push(...(await insert(cluster, rows.length + 1, 5)));

  /** Lets the release create a cluster with a command that takes --dir and --port-offset, and start it. */
  async function create(name: string, ...args: string[]): Promise<TestCluster> {
    const offset = TestCluster.nextOffset();
    const old = TestCluster.at(join(home, name), offset, { build: release });
    await old.cli([...args, '--port-offset', String(offset)]);
    onTestFinished(() => TestCluster.at(old.dir, offset).destroy());
    await old.resume();
    return old;
  }

  /** Upgrades all nodes at once. `lost` are former members that then return with their disks. */
  async function expectUpgradeWithoutAlarm(old: TestCluster, lost: readonly number[] = []): Promise<void> {
    const ids = (await old.converged()).nodes.map(({ id }) => id);
    await old.cli(['cluster', 'stop']);
    const cluster = TestCluster.at(old.dir, old.offset);
    const setAside = ids.map((id) => setAsideOn(cluster, id));
    const nodes = new Map(ids.map((id) => [id, new RunningNode(cluster.dir, id, program())]));
    const restart = async (id: number): Promise<void> => {
      await nodes.get(id)?.stop();
      nodes.set(id, new RunningNode(cluster.dir, id, program()));
      expect((await cluster.healthy()).histories).toBeUndefined();
      await write(cluster);
    };
    try {
      await cluster.converged();
      expect((await cluster.healthy()).histories).toBeUndefined();
      await write(cluster);
      const historyOf = (id: number) => noteFromText(readFileSync(nodePaths(cluster.nodeDir(id)).history, 'utf8'))?.id;
      expect(new Set(await eventually('the notes', () => ids.map(historyOf))).size).toBe(1);
      for (const id of lost) {
        nodes.set(id, new RunningNode(cluster.dir, id, program()));
        const own = () => cluster.cliAt(['status', '--config', configFileOf(cluster.dir, id)]).catch(String);
        await eventually('its removal', async () => /removed/.test(await own()));
      }
      await restart((await cluster.master()).id);
      const status = await cluster.converged();
      expect(status.histories).toBeUndefined();
      for (const { ro } of status.nodes) expect(await rowsAt(cluster, ro)).toEqual(rows);
      expect(await cluster.cli(['events'])).not.toMatch(/another history|is a copy/);
      expect(ids.map((id) => setAsideOn(cluster, id))).toEqual(setAside);
      await cluster.cli(['backup', 'archive', '--to', join(home, `target-${cluster.offset}`)]);
    } finally {
      await Promise.all([...nodes.values()].map((node) => node.stop()));
    }
  }

  test('after an adoption, force-quorum, a re-clone and a change of address', async () => {
    const server = await PlainServer.make(home);
    onTestFinished(() => server.kill());
    await server.start(['--gtid-mode=ON', '--enforce-gtid-consistency=ON']);
    const root = [`CREATE USER root IDENTIFIED BY '${TEST_ROOT_PASSWORD}'`, 'GRANT ALL ON *.* TO root'];
    await server.query(...TABLE.split('; '), ...root);
    await server.stop();
    const old = await create('adopted', 'init', '--adopt', '--datadir', server.datadir);
    await old.cli(['member', 'add']);
    await write(old);

    await old.cli(['node', 'stop', '2', '--force']);
    await eventually('no master', async () => (await old.status()).master === null);
    await old.cli(['force-quorum', '1', '--others-are-lost-for-ever']);
    await write(old);
    for (const _ of [3, 4]) await old.cli(['member', 'add']);
    await old.cli(['node', 'restart', '3', '--new-data']);

    await old.cli(['node', 'stop', '4']);
    const known = existingCluster(old.dir);
    const host = '127.0.1.9';
    writeCluster(old.dir, { ...known, nodes: known.nodes.map((node) => (node.id === 4 ? { ...node, host } : node)) });
    for (const file of known.nodes.map(({ id }) => configFileOf(old.dir, id)))
      writeFileSync(file, readFileSync(file, 'utf8').replace(/^(id = 4\nhost = ).*/m, `$1"${host}"`));
    await old.cli(['node', 'start', '4']);
    await eventually('the new address', async () => (await old.cli(['members'])).includes(host));
    await write(old);
    await old.cli(['backup', 'create', '--to', join(home, `target-${old.offset}`)]);

    await expectUpgradeWithoutAlarm(old, [2]);
  });

  test('after a restore', async () => {
    const [target] = readdirSync(home).filter((name) => name.startsWith('target-'));
    const old = await create('restored', 'restore', '--from', join(home, target!));
    for (const _ of [2, 3]) await old.cli(['member', 'add']);
    await write(old);
    await expectUpgradeWithoutAlarm(old);
  });
});
