import { spawn } from 'node:child_process';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ENGINES_SQL } from '../../../cli/commands/doctor/local.ts';
import { buildProgram } from '../../../cli/program.ts';
import { BIN, TestCluster } from '../../support/cluster.ts';
import { FULL } from '../../support/tier.ts';
import { eventually } from '../../support/wait.ts';

/** All commands, by their words. */
function leaves(command: Command, path = ''): readonly string[] {
  const { commands } = command;
  if (path !== '' && commands.length === 0) return [path];
  return commands.flatMap((child) => leaves(child, `${path} ${child.name()}`.trim()));
}

/** Commands that other tests execute, and how. */
const ELSEWHERE: Readonly<Record<string, readonly [string, RegExp]>> = {
  'cluster start': ['test/support/cluster.ts', /'cluster', 'start'/],
  'cluster stop': ['test/support/cluster.ts', /'cluster', 'stop'/],
  'cluster destroy': ['test/support/cluster.ts', /'cluster', 'destroy'/],
  'cluster status': ['test/e2e/commands/diagnose.full.test.ts', /'cluster', 'status'/],
  sql: ['test/e2e/commands/diagnose.full.test.ts', /'sql', /],
  sessions: ['test/e2e/cluster/session-list.ts', /'sessions', /],
  logs: ['test/e2e/commands/diagnose.full.test.ts', /'logs', /],
  report: ['test/e2e/documents/report.test.ts', /'report', '--out'/],
  'disk show': ['test/e2e/disks/full-disks.test.ts', /'disk', 'show'/],
  'disk free': ['test/e2e/disks/full-disks.test.ts', /'disk', 'free'/],
  'disk truncate': ['test/e2e/disks/full-disks.test.ts', /'disk', 'truncate'/],
  'disk drop': ['test/support/faults/small-cluster.ts', /'disk', 'drop'/],
  'config set': ['test/e2e/commands/settings.full.test.ts', /'config', 'set'/],
  'config unset': ['test/e2e/commands/settings.full.test.ts', /'config', 'unset'/],
  'config list': ['test/e2e/commands/settings.full.test.ts', /'config', 'list'/],
  'force-quorum': ['test/e2e/failures/force-quorum.full.test.ts', /'force-quorum', '1'/],
  'keep-history': ['test/e2e/history/one-history.test.ts', /'keep-history', '1'/],
  'not-a-copy': ['test/e2e/history/one-history.test.ts', /'not-a-copy', '--yes'/],
  'skip-transaction': ['test/e2e/failures/unappliable.full.test.ts', /'skip-transaction', gtid/],
  'account admin restore': ['test/e2e/accounts/new-cluster.full.test.ts', /'account', 'admin', 'restore'/],
  'account http show': ['test/unit/observe/monitor/access.test.ts', /'account', 'http', 'show'/],
  'account wildcards enable': ['test/e2e/accounts/wildcard-switch.full.test.ts', /'account', 'wildcards', 'enable'/],
  'account cdc add': ['test/e2e/accounts/cdc-accounts.full.test.ts', /'account', 'cdc', 'add'/],
  'account cdc list': ['test/e2e/accounts/cdc-accounts.full.test.ts', /'account', 'cdc', 'list'/],
  'account cdc remove': ['test/e2e/accounts/cdc-accounts.full.test.ts', /'account', 'cdc', 'remove'/],
  'account cdc hold': ['test/e2e/accounts/cdc-accounts.full.test.ts', /'account', 'cdc', 'hold'/],
  'account cdc release': ['test/e2e/accounts/cdc-accounts.full.test.ts', /'account', 'cdc', 'release'/],
  'backup create': ['test/e2e/backup/restore.full.test.ts', /'backup', 'create'/],
  'backup archive': ['test/e2e/backup/restore.full.test.ts', /'backup', 'archive'/],
  'backup list': ['test/e2e/backup/restore.full.test.ts', /'backup', 'list'/],
  'backup verify': ['test/e2e/backup/restore.full.test.ts', /'backup', 'verify'/],
  'backup prune': ['test/e2e/backup/restore.full.test.ts', /'backup', 'prune'/],
  restore: ['test/e2e/backup/restore.full.test.ts', /'restore', /],
  'log search': ['test/e2e/backup/restore.full.test.ts', /'log',\s+'search'/],
  pause: ['test/e2e/commands/pause.full.test.ts', /'pause'/],
  resume: ['test/e2e/commands/pause.full.test.ts', /'resume'/],
  'upgrade check': ['test/e2e/cluster/mysql-upgrade.full.test.ts', /'upgrade', 'check'/],
  'scheduler resume': ['test/e2e/backup/point-in-time.test.ts', /'scheduler', 'resume'/],
  promote: ['test/e2e/standby/move.full.test.ts', /'promote', '--stop-source-writes'/],
  follow: ['test/e2e/standby/lost-source.full.test.ts', /'follow', source\.url/],
  swap: ['test/e2e/standby/swap.test.ts', /'swap', /],
  demote: ['test/e2e/standby/swap.test.ts', /'demote', /],
  'way-back resume': ['test/e2e/standby/way-back.test.ts', /'way-back', 'resume'/],
  'way-back end': ['test/e2e/standby/way-back.test.ts', /'way-back', 'end'/],
  init: ['test/e2e/cluster/adopt.full.test.ts', /'init', '--adopt'/],
  verify: ['test/e2e/commands/verify.full.test.ts', /'verify', '--json'/],
  repair: ['test/e2e/check/check.full.test.ts', /'repair', '--from'/],
  'shards config': ['test/e2e/commands/shards.full.test.ts', /'shards', 'config'/],
  'shards status': ['test/e2e/commands/shards.full.test.ts', /'shards', 'status'/],
  import: ['test/e2e/commands/import.full.test.ts', /'import', /],
  'secret rotate': ['test/e2e/commands/security.full.test.ts', /'secret', 'rotate'/],
  'ca rotate': ['test/e2e/commands/security.full.test.ts', /'ca', 'rotate'/],
  'ca issue': ['test/e2e/cluster/members.full.test.ts', /'ca', 'issue'/],
  'member replace': ['test/e2e/cluster/members.full.test.ts', /member\('replace', /],
};

const root = new URL('../../../', import.meta.url);
const MIB = 1024 * 1024;
const QUIET_S = 60;
const DAY_S = 86_400;

describe.runIf(FULL)('operating a cluster', () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    // There is one worker on any machine, because two workers would each admit a connection.
    cluster = await TestCluster.start({ config: '[proxy]\nworkers = 1\n' });
    const { nodes } = await cluster.converged();
    await cluster.sql(nodes[0]!.rw, 'CREATE DATABASE op; CREATE TABLE op.t (id INT PRIMARY KEY)');
  });
  afterAll(() => cluster?.destroy());
  const executed = new Set<string>();
  const run = (words: string, ...args: string[]): Promise<string> => {
    executed.add(words);
    return cluster.cli([...words.split(' '), ...args], 240_000);
  };
  const json = async (words: string, ...args: string[]) => JSON.parse(await run(words, ...args, '--json'));

  test('a cluster that nobody uses logs less than a megabyte a day', async () => {
    await cluster.healthy();
    const sizes = (): ReadonlyMap<string, number> => {
      const files = [1, 2, 3].flatMap((id) =>
        ['log', 'journal'].flatMap((folder) => {
          const dir = join(cluster.nodeDir(id), folder);
          return readdirSync(dir).map((name) => join(dir, name));
        }),
      );
      return new Map(files.map((file) => [file, statSync(file).size]));
    };
    const before = sizes();
    const began = Date.now();
    const passed = (): number => (Date.now() - began) / 1000;
    await eventually('a quiet minute', async () => passed() >= QUIET_S, { limitMs: 2 * QUIET_S * 1000 });
    const grown = [...sizes()].map(([file, size]) => [file, size - (before.get(file) ?? 0)] as const);
    const text = grown.filter(([, bytes]) => bytes > 0).map(([file, bytes]) => `${file} +${bytes}`);
    const aDay = grown.reduce((sum, [, bytes]) => sum + bytes, 0) * (DAY_S / passed());
    console.log(`all three nodes: ${Math.round(aDay / 1024)} KiB a day`, text);
    expect(aDay).toBeLessThan(MIB);
  });

  test('SIGHUP applies the settings that can be reloaded, names the others, and ignores an invalid file', async () => {
    const { nodes, master } = await cluster.healthy();
    const node = nodes.find(({ id }) => id !== master)!;
    const file = join(cluster.nodeDir(node.id), 'node.toml');
    const was = readFileSync(file, 'utf8');
    const told = join(cluster.dir, 'told');
    const hook = join(cluster.dir, 'hook.sh');
    writeFileSync(hook, `#!/bin/sh\necho "$PHXSQL_HOOK $PHXSQL_NODE" >> '${told}'\n`, { mode: 0o700 });
    const events = async (what: string): Promise<{ facts: Record<string, unknown> }[]> => {
      const all = (await json('events', '--kind', 'node', '--node', String(node.id))) as {
        what: string;
        facts: Record<string, unknown>;
      }[];
      return all.filter((each) => each.what.startsWith(what));
    };
    const reload = async (text: string, what: string) => {
      const before = (await events(what)).length;
      writeFileSync(file, text);
      process.kill(node.pids.supervisor!, 'SIGHUP');
      return eventually('the reload in the journal', async () => {
        const after = await events(what);
        return after.length > before && after.at(-1)!;
      });
    };
    const withProxy = (line: string): string => was.replace('[proxy]\n', `[proxy]\n${line}\n`);
    const refused = await reload(withProxy('max_conections = 1'), 'configuration not read again');
    expect(refused.facts['reason']).toContain('did you mean max_connections?');

    const changed = `${withProxy('max_connections = 1')}\n[lease]\nlease_ms = 4000\n[hooks]\non_promote = "${hook}"\n`;
    const taken = await reload(changed, 'configuration read again');
    expect(taken.facts).toMatchObject({
      taken: ['proxy.max_connections', 'hooks.on_promote'],
      takenWithNextStart: ['lease.lease_ms'],
    });
    const first = await cluster.connect(node.rw);
    try {
      await eventually('one connection too many', async () => {
        const extra = await cluster.connect(node.rw).catch((error: { errno?: number }) => error);
        if ('errno' in extra) return extra.errno === 1040;
        (extra as Awaited<ReturnType<TestCluster['connect']>>).destroy();
        throw new Error('another one was let in');
      });
      // Nothing was restarted, and existing connections are still open.
      await first.query('SELECT 1');
      expect((await cluster.node(node.id)).pids.proxy).toEqual(node.pids.proxy);
    } finally {
      first.destroy();
    }
    const { taken: again } = (await reload(was, 'configuration read again')).facts;
    expect(again).toEqual(expect.arrayContaining(['proxy.max_connections', 'hooks.on_promote']));
    await reload(`${was}\n[hooks]\non_promote = "${hook}"\n`, 'configuration read again');
    await run('switchover', String(node.id));
    await eventually('the hook that came with the reload', async () =>
      readFileSync(told, 'utf8').includes(`on_promote ${node.id}`),
    );
    await reload(was, 'configuration read again');
    await cluster.healthy();
  });

  test('the commands that only read report the state of the cluster', async () => {
    const status = await json('status');
    expect(status.master).not.toBeNull();
    expect(await run('status')).toContain('master');
    expect(await run('status', '--last-failover')).toContain(`last change of master: node ${status.master}`);
    expect((await json('master')).master).toBe(status.master);
    expect(await run('master')).toContain(`node ${status.master}`);
    expect((await json('gtid')).nodes.length).toBe(3);
    for (const list of ['members', 'member list']) expect((await json(list)).members.length).toBe(3);
    expect(await run('events', '--since', '12h')).toContain('was elected');
    const findings = (await json('doctor')) as { level: string; check: string; node: number; what: string }[];
    expect(findings.filter(({ level }) => level === 'error')).toEqual([]);
    for (const { id, split } of status.nodes) {
      const of = (check: string) => findings.find((each) => each.check === check && each.node === id)?.what;
      expect(of('ports')).toContain(`statement-aware ${split.port}`);
      expect([of('engines'), of('grants')]).toEqual(['all tables are InnoDB', 'no account can bypass the log']);
      expect(of('disk')).toMatch(/GiB .* free under/);
    }
    // The cluster allows no other engine, so the query is tested on an InnoDB table.
    const [engine] = await cluster.adminQuery(1, ENGINES_SQL.replace("engine <> 'InnoDB'", 'TRUE'));
    expect(engine).toEqual({ name: 'op.t', engine: 'InnoDB' });
    const [authority] = await json('ca show');
    expect(authority).toMatchObject({ file: join(cluster.dir, 'ca', 'ca.pem'), daysLeft: expect.any(Number) });
    const checked = await run('config check');
    for (const id of [1, 2, 3]) expect(checked).toContain(`node-${id}/node.toml: is valid`);
    expect(await run('config show')).toContain('lease.lease_ms');
    executed.add('config example');
    expect(await cluster.cliAt(['config', 'example'])).toContain('[[nodes]]');
    executed.add('completion');
    expect(await cluster.cliAt(['completion', 'bash'])).toContain('complete -o default -F _phxsql phxsql');
    executed.add('watch');
    const watch = spawn(process.execPath, [BIN, 'watch', '--json', '--dir', cluster.dir]);
    const line = await new Promise<string>((resolve) =>
      watch.stdout.once('data', (data: Buffer) => resolve(String(data))),
    );
    watch.kill('SIGINT');
    expect(JSON.parse(line.split('\n')[0]!).master).toBe(status.master);
    // This names one node by its configuration, as on a separate host.
    const config = join(cluster.nodeDir(2), 'node.toml');
    expect(JSON.parse(await cluster.cliAt(['status', '--json', '--config', config])).master).toBe(status.master);
    // Chaos refuses a cluster that is not marked for tests.
    executed.add('chaos');
    await expect(cluster.cli(['chaos', '--minutes', '1'])).rejects.toThrow(/\[chaos\]/);
  });

  test('doctor names accounts that could bypass the log, wherever it looks', async () => {
    const { master } = await cluster.healthy();
    await cluster.adminQuery(master!, "CREATE USER stops IDENTIFIED BY 'x'; GRANT SHUTDOWN ON *.* TO stops");
    await cluster.converged();
    const findings = (await json('doctor')) as { level: string; check: string; node: number; what: string }[];
    const grants = findings.filter(({ check }) => check === 'grants').sort((a, b) => a.node - b.node);
    const what = "accounts that could bypass the log: 'stops'@'%' (SHUTDOWN)";
    expect(grants).toMatchObject([1, 2, 3].map((node) => ({ level: 'warning', node, what })));
    await cluster.adminQuery(master!, 'DROP USER stops');
  });

  test('the commands that change the cluster take effect', async () => {
    expect(await run('log level', 'debug', '--node', '2', '--process', 'agent')).toContain('node 2: agent log debug');
    await run('log level', 'info');
    const { master } = await cluster.healthy();
    const slave = [1, 2, 3].find((id) => id !== master)!;
    await run('maintenance on', String(slave));
    const inMaintenance = () =>
      eventually('it says so', async () => (await cluster.node(slave)).reason.includes('in maintenance'));
    await inMaintenance();
    // The node is still in maintenance after a restart.
    expect(await json('node restart', String(slave))).toEqual({ restarted: [slave] });
    await inMaintenance();
    await run('maintenance off', String(slave));
    await run('member set', String(slave), '--election', 'prefer');
    expect((await json('members')).members.find(({ node }: { node: number }) => node === slave).election).toBe(
      'prefer',
    );
    await run('member set', String(slave), '--election', 'neutral');
    await run('learner add');
    expect((await json('members')).members.find(({ node }: { node: number }) => node === 4).kind).toBe('learner');
    await cluster.healthy();
    expect(await json('node restart', '4')).toEqual({ restarted: [4] });
    await run('learner remove', '4', '--delete-data');
    const added = ((await json('member add')).members as { node: number }[]).map(({ node }) => node);
    expect(added).toEqual([1, 2, 3, 5]);
    await cluster.healthy();
    await run('member remove', '5');
    expect(await json('node stop', String(slave))).toEqual({ node: slave, stopped: true });
    expect((await cluster.node(slave)).state).toBe('down');
    expect(await json('node start', String(slave))).toEqual({ node: slave, stopped: false });
    await cluster.healthy();
    expect(await json('upgrade finalize')).toMatchObject({ finalized: true });
    // The account of binlog clients works on a dump port, and root's new password at once on all other ports.
    const replica = await json('account replica show');
    expect(replica).toMatchObject({ user: 'phxsql_repl', password: expect.stringMatching(/^[0-9a-f]{32}$/) });
    expect(replica.dump.length).toBe(3);
    const [host, port] = replica.dump[2].split(':') as [string, string];
    const follows = async ({ user, password }: { user: string; password: string }) =>
      (await cluster.connect({ host, port: Number(port) }, undefined, { user, password })).destroy();
    await follows(replica);
    await run('account replica set');
    const own = await json('account replica show');
    expect(own.password).not.toBe(replica.password);
    for (const each of [own, replica]) await follows(each);
    await expect(follows({ ...own, password: 'another one' })).rejects.toMatchObject({ errno: 1045 });
    await run('account admin set');
    const file = join(cluster.dir, 'root.password');
    const password = readFileSync(file, 'utf8').trim();
    expect(password).not.toBe('test root password');
    const { rw } = (await cluster.healthy()).nodes[0]!;
    const refused = cluster.connect(rw);
    await expect(refused).rejects.toMatchObject({ errno: 1045 });
    (await cluster.connect(rw, undefined, { user: 'root', password })).destroy();
    writeFileSync(join(cluster.dir, 'given'), 'test root password\n', { mode: 0o600 });
    await run('account admin set', '--password-file', join(cluster.dir, 'given'));
    (await cluster.connect(rw)).destroy();
    expect(statSync(file).mode & 0o777).toBe(0o600);
    // An edit under [mysqld] is rolled out node by node, unless it changes a setting that the cluster manages.
    const files = [1, 2, 3].map((id) => join(cluster.nodeDir(id), 'node.toml'));
    const before = files.map((file) => readFileSync(file, 'utf8'));
    for (const [i, file] of files.entries()) writeFileSync(file, `${before[i]}\n[mysqld]\nsync_binlog = 0\n`);
    await expect(run('config apply')).rejects.toThrow(/sync_binlog/);
    for (const [i, file] of files.entries()) writeFileSync(file, `${before[i]}\n[mysqld]\nmax_connections = 333\n`);
    await run('config apply');
    const { nodes } = await cluster.healthy();
    for (const { id } of nodes) {
      const [row] = await cluster.adminQuery<{ n: number }>(id, 'SELECT @@GLOBAL.max_connections AS n');
      expect(row!.n).toBe(333);
    }
    // A setting that all nodes must share cannot be rolled out, so no node is restarted and left stranded.
    const running = await cluster.status();
    for (const [i, file] of files.entries()) writeFileSync(file, `${before[i]}\n[lease]\nlease_ms = 4000\n`);
    await expect(run('config apply')).rejects.toThrow(/must agree on.*stop all nodes/s);
    expect((await cluster.status()).nodes.map(({ pids }) => pids)).toEqual(running.nodes.map(({ pids }) => pids));
    // As the hint says, stop all nodes and start them again.
    await cluster.cli(['cluster', 'stop']);
    await cluster.resume();
    await cluster.healthy();
    await eventually('a lease of the new length', async () => (await cluster.status()).lease.remainingMs > 3000);
  });

  test('every command is run here or in another named test', () => {
    const elsewhere = Object.entries(ELSEWHERE).filter(([, [file, how]]) =>
      how.test(readFileSync(new URL(file, root), 'utf8')),
    );
    expect(elsewhere.map(([words]) => words)).toEqual(Object.keys(ELSEWHERE));
    const known = new Set([...executed, ...Object.keys(ELSEWHERE)]);
    expect(leaves(buildProgram()).filter((words) => !known.has(words))).toEqual([]);
  });
});
