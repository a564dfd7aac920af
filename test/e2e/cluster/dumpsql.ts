// The tests of the process that runs SQL on the dump port, which share the cluster of another file.

import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import type { Connection } from 'mysql2/promise';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { childrenOf, renice } from '../../../base/system/nice.ts';
import { prepareSocketPath } from '../../../mysqld/host/files/socket-path.ts';
import type { NodeState } from '../../../observe/status/status.ts';
import { kill, type TestCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/wait.ts';
import { BinlogReader, CDC, Load, prepareSource, rowsOf, statusOf } from '../dump-port/source-cluster.ts';

export function describeDumpsql(clusterOf: () => TestCluster): void {
  describe('dumpsql', () => {
    let cluster: TestCluster;
    let master: NodeState;
    let socketPath: string;

    const children = (): readonly number[] => childrenOf(master.pids.binlogsvr!);

    async function open(): Promise<Connection> {
      const connection = await cluster.connect(master.dump, undefined, CDC);
      onTestFinished(() => connection.destroy());
      return connection.on('error', () => {});
    }

    beforeAll(async () => {
      cluster = clusterOf();
      await prepareSource(cluster);
      master = await cluster.master();
      socketPath = await prepareSocketPath(join(cluster.nodeDir(master.id), 'run'), 'dump');
    });

    it('starts only for a session, and says so if it cannot', async () => {
      expect(children()).toEqual([]);
      rmSync(socketPath, { force: true }); // A process that was killed leaves its socket behind.
      mkdirSync(socketPath);
      await expect(open()).rejects.toMatchObject({ errno: 1053, message: expect.stringContaining('has not started') });
      expect(readFileSync(join(cluster.nodeDir(master.id), 'log', 'binlogsvr.log'), 'utf8')).toMatch(
        /dump\.sock.*"process":"dumpsql".*process died/s,
      );
      rmSync(socketPath, { recursive: true });
      await eventually('a session', open);
      rmSync(socketPath);
      await eventually('a session after its socket was deleted', open);
    });

    it('is frozen and killed while commits and a dump go on, and the next session works', async () => {
      const { epoch } = await cluster.status();
      const session = await open();
      const { File: file, Position: position } = await statusOf(session);
      using reader = await BinlogReader.open(cluster, master.dump, { file, position }, { follows: true });
      await using load = new Load(cluster, master.rw, 1);
      const bothGoOn = async (): Promise<void> => {
        const wanted = load.acknowledged + 20;
        await load.advance(20);
        await reader.read(() => reader.ids.length >= wanted);
      };
      await bothGoOn();
      const [pid] = children();
      kill(pid!, 'SIGSTOP');
      await Promise.all([
        expect(session.query('SELECT 1')).rejects.toMatchObject({ fatal: true }),
        bothGoOn().then(() => {
          // The next process would inherit this, if the test may set it.
          renice(master.pids.binlogsvr!, -5);
          onTestFinished(() => void renice(master.pids.binlogsvr!, getPriority()));
          kill(pid!);
        }),
      ]);
      await bothGoOn();
      expect(await rowsOf(await open(), 'SELECT COUNT(*) > 0 AS filled FROM s.t')).toEqual([{ filled: 1 }]);
      expect(children()).toHaveLength(1);
      expect(getPriority(children()[0])).toBeGreaterThanOrEqual(0);
      expect((await cluster.master()).pids.binlogsvr).toBe(master.pids.binlogsvr);
      expect((await cluster.status()).epoch).toBe(epoch);
    });
  });
}
