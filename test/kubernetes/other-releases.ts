// The steps that make further clusters: from a backup, through `kubectl apply`, with cert-manager, and from the manifest.

import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createAuthority, issue, loadAuthority } from '../../config/pki/authority.ts';
import { mysqlRequest } from '../../config/pki/certificates.ts';
import type { ClusterStatus } from '../../observe/status/status.ts';
import { eventually } from '../support/wait.ts';
import { ROOT, run } from './kubernetes.ts';
import { CHART, NAMESPACE, type Namespace, podOf, selectorOf, WAIT, WAIT_MS } from './namespace.ts';
import { commonValues, DB, type Step } from './steps.ts';

/** Five small machines have room for only one release. `db` is still there if `restore` has not run. */
const makeRoom = (namespace: Namespace): Promise<void> => namespace.erase(DB);

const restore: Step = {
  kind: 'quiet',
  needs: 's3',
  run: async (namespace, ledger) => {
    await ledger.start(DB);
    await ledger.stop();
    const isArchived = async (): Promise<boolean> => {
      const { backup } = await namespace.status(DB);
      return backup !== undefined && backup.lastBackupAt !== null && backup.archiveLagMs === 0;
    };
    await eventually('the archive has every row', isArchived, { limitMs: WAIT_MS, everyMs: 3000 });
    const { backup } = JSON.parse(await namespace.helm(['get', 'values', DB, '-o', 'json']));
    await namespace.erase(DB);
    const values = {
      ...commonValues(namespace),
      backup: { credentialsSecret: 's3' },
      restore: { from: backup.target },
    };
    const install = (): Promise<string> => namespace.helm(['install', 'copy', CHART, ...WAIT], values);
    await install();
    await namespace.healthy('copy');
    await ledger.requireAllIn('copy');
    console.log(`  The restored cluster has all ${ledger.count} rows.`);

    // With all volumes lost, the pods must neither restore again nor create an empty cluster.
    const claims = [1, 2, 3].map((node) => `pvc/data-${podOf('copy', node)}`);
    await namespace.kubectl('delete', ...claims, ...[1, 2, 3].map((node) => `pod/${podOf('copy', node)}`), '--now');
    const allWait = async (): Promise<boolean> => {
      const text = await namespace.phxsql(podOf('copy', 1), 'status', '--json').catch(({ stdout }) => stdout);
      const { nodes } = JSON.parse(text) as ClusterStatus;
      return nodes.filter(({ reason }) => reason.includes('joining: waiting for the cluster')).length === 3;
    };
    await eventually('all three pods only wait to join', allWait, { limitMs: WAIT_MS, everyMs: 3000 });
    await namespace.helm(['uninstall', 'copy', ...WAIT]);
    await namespace.kubectl('delete', ...claims);
    await assert.rejects(install(), /has existed here before, but its volumes are gone/);
    await namespace.erase('copy');
  },
};

/** Returns a function that puts a new certificate into a Secret, as cert-manager does, and returns when it begins. */
async function issuerFor(namespace: Namespace, release: string): Promise<() => Promise<string>> {
  const pair = await createAuthority('company', Date.now());
  const authority = await loadAuthority(pair, 'the test');
  const hosts = [1, 2, 3].map((node) => `${podOf(release, node)}.${release}-nodes.${NAMESPACE}.svc.cluster.local`);
  return async () => {
    const pem = await issue(authority, mysqlRequest(1, hosts, [`${release}-rw`]), Date.now());
    const [key = '', certificate = ''] = pem.split(/(?=-----BEGIN CERTIFICATE)/);
    await namespace.putSecret('own-tls', { 'tls.key': key.trim(), 'tls.crt': certificate, 'ca.crt': pair.certificate });
    return new Date(new X509Certificate(certificate).validFrom).toISOString();
  };
}

/** `renew` returns the time at which the new certificate begins. */
async function requireRenewalWithoutRestart(
  namespace: Namespace,
  release: string,
  renew: () => Promise<string>,
): Promise<void> {
  const pids = async (): Promise<unknown> => (await namespace.status(release)).nodes.map(({ pids }) => pids);
  const before = await pids();
  const renewed = await renew();
  const showsRenewed = async (): Promise<boolean> => {
    const [row = ''] = await namespace.sql(release, "SHOW GLOBAL STATUS LIKE 'Ssl_server_not_before'");
    return new Date(row.split('\t')[1] ?? '').toISOString() === renewed;
  };
  await eventually('mysqld shows the renewed certificate', showsRenewed, { limitMs: WAIT_MS, everyMs: 5000 });
  assert.deepEqual(await pids(), before);
  assert.match(
    await namespace.kubectl('get', 'pods', '-l', selectorOf(release), '-o', 'jsonpath={..restartCount}'),
    /^[0 ]+$/,
  );
}

const apply: Step = {
  kind: 'quiet',
  run: async (namespace) => {
    await makeRoom(namespace);
    const name = 'plain';
    const renew = await issuerFor(namespace, name);
    await renew();
    await namespace.putSecret('own-root', { password: "it's mine" });
    const values = { ...commonValues(namespace), tls: { existingSecret: 'own-tls' } };
    const applyWith = async (database: string): Promise<void> => {
      const auth = { rootSecret: 'own-root', database };
      const rendered = await namespace.helm(['template', name, CHART], { ...values, auth });
      const jobs = (await namespace.apply(rendered)).match(/^job\.batch\/\S+/gm) ?? [];
      await namespace.kubectl('wait', '--for=condition=Complete', '--timeout=10m', ...jobs);
      await namespace.healthy(name);
      assert.deepEqual(await namespace.sql(name, `SHOW DATABASES LIKE '${database}'`), [database]);
    };
    await applyWith('first');
    const secrets = await namespace.secretsOf(name);
    await applyWith('second');
    await namespace.kubectl('create', 'job', 'renew-now', `--from=cronjob/${name}-renew`);
    await namespace.kubectl('wait', '--for=condition=Complete', '--timeout=5m', 'job/renew-now');
    assert.ok((await namespace.secretsOf(name)) === secrets, 'Applying the chart again has changed a Secret.');

    await requireRenewalWithoutRestart(namespace, name, renew);
    await namespace.erase(name);
  },
};

const certManager: Step = {
  kind: 'quiet',
  needs: 'cert-manager',
  run: async (namespace) => {
    await makeRoom(namespace);
    const name = 'issued';
    const { key, certificate } = await createAuthority('company', Date.now());
    await namespace.putSecret('company-ca', { 'tls.key': key, 'tls.crt': certificate });
    const spec = { ca: { secretName: 'company-ca' } };
    await namespace.apply({ apiVersion: 'cert-manager.io/v1', kind: 'Issuer', metadata: { name: 'company' }, spec });
    const values = { ...commonValues(namespace), tls: { issuerRef: { name: 'company', kind: 'Issuer' } } };
    await namespace.helm(['install', name, CHART, ...WAIT], values);
    await namespace.healthy(name);
    const field = (path: string): Promise<string> => namespace.field(`certificate/${name}`, path);
    await requireRenewalWithoutRestart(namespace, name, async () => {
      // `cmctl renew` sets the same condition.
      const value = { type: 'Issuing', status: 'True', reason: 'ManuallyTriggered' };
      const patch = JSON.stringify([{ op: 'add', path: '/status/conditions/-', value }]);
      const first = await field('.status.notBefore');
      await namespace.kubectl('patch', `certificate/${name}`, '--subresource=status', '--type=json', '--patch', patch);
      await eventually('a new certificate', async () => (await field('.status.notBefore')) !== first, {
        limitMs: WAIT_MS,
        everyMs: 1000,
      });
      return new Date(await field('.status.notBefore')).toISOString();
    });
    // The new master's mysqld must be trusted too, now that all nodes have the second certificate.
    await namespace.phxsql(podOf(name, 1), 'switchover');
    await namespace.healthy(name);
    await namespace.erase(name);
  },
};

/** It follows the instructions at the top of the manifest. */
const manifest: Step = {
  kind: 'quiet',
  run: async (namespace) => {
    const out = mkdtempSync(join(tmpdir(), 'phxsql-manifest-'));
    try {
      const hosts = 'phxsql-0.phxsql,phxsql-1.phxsql,phxsql-2.phxsql';
      await run([process.execPath, 'bin/phxsql.js', 'init', '--hosts', hosts, '--out', out]);
      const files = ['node-1', 'node-2', 'node-3'].flatMap((node) =>
        readdirSync(join(out, node)).map((file) => `--from-file=${node}.${file}=${join(out, node, file)}`),
      );
      await namespace.kubectl('create', 'secret', 'generic', 'phxsql-nodes', ...files);
    } finally {
      rmSync(out, { recursive: true });
    }
    const text = readFileSync(join(ROOT, 'deploy/kubernetes/phxsql.yaml'), 'utf8');
    await namespace.apply(text.replaceAll(/(?<=image: )phxsql:\S+/g, namespace.kubernetes.images[0]));
    await namespace.healthy('phxsql');
    await namespace.kubectl('delete', 'statefulset', 'phxsql');
  },
};

export const OTHER_RELEASES: Readonly<Record<string, Step>> = { restore, apply, 'cert-manager': certManager, manifest };
