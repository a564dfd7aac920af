// What the test does to the release `db` while the writer runs. Each step begins and ends with three healthy voters.

import assert from 'node:assert/strict';
import { eventually } from '../support/wait.ts';
import type { Facility } from './kubernetes.ts';
import type { Ledger } from './ledger.ts';
import { CHART, imageValues, type Namespace, podOf, selectorOf, WAIT, WAIT_MS } from './namespace.ts';

export type Step = Readonly<{
  /** planned: writes must pause for less than 2 s. failure: the pause is only printed. quiet: the writer is not used. */
  kind: 'planned' | 'failure' | 'quiet';
  /** What the step needs that not every Kubernetes has. */
  needs?: Facility;
  run: (namespace: Namespace, ledger: Ledger) => Promise<void>;
}>;

export const DB = 'db';
const NODES = `${selectorOf(DB)},app.kubernetes.io/component=node`;

/** The values of every release in the test. The pods are small enough to share one machine. */
export function commonValues({ kubernetes }: Namespace): object {
  return {
    image: imageValues(kubernetes.images[0]),
    resources: { requests: { cpu: '1', memory: '1Gi' }, limits: { memory: '1536Mi' } },
    minReadySeconds: 6,
    extraEnv: [{ name: 'AWS_EC2_METADATA_DISABLED', value: 'true' }],
  };
}

export const install: Step = {
  kind: 'quiet',
  run: async (namespace) => {
    const { s3 } = namespace.kubernetes;
    await namespace.create();
    const { AWS_ACCESS_KEY_ID = '', AWS_SECRET_ACCESS_KEY = '' } = process.env;
    if (s3 !== null) await namespace.putSecret('s3', { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY });
    const values = {
      ...commonValues(namespace),
      auth: { database: 'my_shop', user: 'app' },
      mysqld: { max_connections: 321 },
      backup: s3 === null ? {} : { target: s3(`db-${Date.now()}`), credentialsSecret: 's3' },
    };
    await namespace.helm(['install', DB, CHART, ...WAIT], values);
    await namespace.healthy(DB);
    const settings = await namespace.sql(DB, 'SELECT @@max_connections, @@innodb_buffer_pool_size DIV 1048576');
    assert.deepEqual(settings, ['321\t512']);
    const logs = await namespace.kubectl('logs', podOf(DB, 1));
    // A proxy logs nothing while all is well.
    for (const name of ['supervisor', 'binlogsvr', 'agent', 'monitor', 'mysqld'])
      assert.ok(logs.includes(`"component":"${name}`), `kubectl logs has no line of ${name}.`);
    await assert.rejects(namespace.kubectl('exec', podOf(DB, 1), '--', 'ls', '/secrets'), /No such file/);
  },
};

const upgrade = (namespace: Namespace, values: object, ...flags: string[]): Promise<string> =>
  namespace.helm(['upgrade', DB, CHART, '--reuse-values', ...WAIT, ...flags], values);

const machineOf = (namespace: Namespace, pod: string): Promise<string> =>
  namespace.field(`pod/${pod}`, '.spec.nodeName');

async function whileCordoned(namespace: Namespace, machine: string, work: () => Promise<unknown>): Promise<void> {
  await namespace.kubectl('cordon', machine);
  await work().finally(() => namespace.kubectl('uncordon', machine));
}

/** Keeps a pod Pending. The machines of the other nodes stay open for the jobs, and take no second node. */
async function whileUnready(namespace: Namespace, pod: string, work: () => Promise<unknown>): Promise<void> {
  const names = async (path: string, ...what: string[]): Promise<string[]> =>
    (await namespace.kubectl('get', ...what, '-o', `jsonpath={.items[*]${path}}`)).split(' ');
  const taken = await names('.spec.nodeName', 'pods', '-l', `${NODES},statefulset.kubernetes.io/pod-name!=${pod}`);
  const open = await names('.metadata.name', 'nodes', '--field-selector=spec.unschedulable=false');
  const free = open.filter((machine) => !taken.includes(machine));
  await namespace.kubectl('cordon', ...free);
  try {
    await namespace.kubectl('delete', 'pod', pod);
    await work();
  } finally {
    await namespace.kubectl('uncordon', ...free);
  }
}

/** Only the release's pods are evicted, because the Kubernetes may be the user's own. */
const drain = (namespace: Namespace, machine: string, timeout: string): Promise<string> =>
  namespace.kubectl('drain', machine, `--pod-selector=${NODES}`, '--delete-emptydir-data', `--timeout=${timeout}`);

export const UNDER_LOAD: Readonly<Record<string, Step>> = {
  'delete-master': {
    kind: 'planned',
    run: async (namespace) => {
      const master = await namespace.healthy(DB);
      const { epoch } = await namespace.status(DB);
      await namespace.kubectl('delete', 'pod', master);
      assert.notEqual(await namespace.healthy(DB), master);
      assert.equal((await namespace.status(DB)).epoch, epoch + 1);
      const events = await namespace.phxsql(master, 'events', '--verbose');
      assert.ok(
        new RegExp(`became master by switchover .*epoch=${epoch + 1}\\b`).test(events),
        `The master did not switch over:\n${events}`,
      );
    },
  },
  drain: {
    kind: 'planned',
    run: async (namespace) => {
      const machine = await machineOf(namespace, await namespace.healthy(DB));
      await whileCordoned(namespace, machine, async () => {
        await drain(namespace, machine, '5m');
        await namespace.healthy(DB);
      });
    },
  },
  'kill-node': {
    kind: 'failure',
    needs: 'machines',
    run: async (namespace, ledger) => {
      const writers = await machineOf(namespace, 'writer');
      if ((await machineOf(namespace, await namespace.healthy(DB))) === writers)
        await namespace.phxsql(podOf(DB, 1), 'switchover', '--timeout', '60');
      const master = await namespace.healthy(DB);
      await namespace.kubernetes.machines?.kill(await machineOf(namespace, master));
      await ledger.nextRows();
      await namespace.kubernetes.machines?.startAll();
    },
  },
  'lose-volume': {
    kind: 'failure',
    run: async (namespace) => {
      const master = await namespace.healthy(DB);
      const volume = (): Promise<string> => namespace.field(`pvc/data-${master}`, '.spec.volumeName');
      const before = await volume();
      await namespace.kubectl('delete', `pvc/data-${master}`, `pod/${master}`, '--now');
      await namespace.healthy(DB);
      assert.notEqual(await volume(), before);
    },
  },
  scale: {
    kind: 'planned',
    run: async (namespace) => {
      const pods = (): Promise<string> =>
        namespace.kubectl('get', 'pods', '-l', NODES, '-o', 'jsonpath={..metadata.uid}');
      const before = await pods();
      await upgrade(namespace, { size: 5 });
      await namespace.healthy(DB, 5);
      await assert.rejects(upgrade(namespace, { size: 3, storage: { size: '32Gi' } }), /Kubernetes would refuse/);
      assert.equal((await namespace.status(DB)).voters.total, 5);
      await namespace.phxsql(podOf(DB, 1), 'switchover', '5', '--timeout', '60');
      await upgrade(namespace, { size: 3 });
      await namespace.healthy(DB);
      assert.equal(await pods(), before, 'Scaling has restarted a pod that stays.');
    },
  },
  'scale-wrongly': {
    kind: 'planned',
    run: async (namespace) => {
      // After the step before, the two new pods find the volumes of removed nodes.
      await upgrade(namespace, { size: 5 });
      const master = await namespace.healthy(DB, 5);
      const replica = podOf(DB, master === podOf(DB, 2) ? 3 : 2);
      await whileCordoned(namespace, await machineOf(namespace, replica), async () => {
        await namespace.kubectl('delete', 'pod', replica);
        await assert.rejects(
          upgrade(namespace, { size: 3, skipChecks: true }),
          /No voter is removed while the others are unhealthy/,
        );
      });
      await namespace.healthy(DB, 5);
      assert.equal((await namespace.status(DB)).wantedVoters, 5);
      await namespace.kubectl('scale', 'statefulset', DB, '--replicas=3');
      const advice = `kubectl scale statefulset ${DB} --replicas=5`;
      const advises = async (): Promise<boolean> => (await namespace.phxsql(podOf(DB, 1), 'status')).includes(advice);
      await eventually('status says what to do', advises, { limitMs: WAIT_MS, everyMs: 3000 });
      const machine = await machineOf(namespace, replica);
      await whileCordoned(namespace, machine, () =>
        assert.rejects(drain(namespace, machine, '8s'), /disruption budget/),
      );
      await upgrade(namespace, { size: 3 });
    },
  },
  'unsafe-changes': {
    kind: 'planned',
    run: async (namespace) => {
      const lastPod = (): Promise<string> => namespace.field(`pod/${podOf(DB, 3)}`, '.metadata.uid');
      const before = await lastPod();
      // Helm keeps only ten revisions, so the first may be gone.
      const revision = String(JSON.parse(await namespace.helm(['status', DB, '--output', 'json'])).version);
      await assert.rejects(upgrade(namespace, { mysqld: { max_conections: 3000 } }), /did you mean max_connections/);
      await assert.rejects(upgrade(namespace, { fullnameOverride: 'other' }), /would replace it with an empty one/);

      const objects = [`secret/${DB}-cluster`, `secret/${DB}-root`, `configmap/${DB}-state`];
      const saved = await namespace.kubectl('get', ...objects, '-o', 'json');
      await namespace.kubectl('delete', ...objects);
      await assert.rejects(upgrade(namespace, {}), /There is no Secret db-cluster/);
      await namespace.apply(saved);

      await whileUnready(namespace, podOf(DB, 1), async () => {
        const refusal = /Nothing was changed, because restarting .*node 1/;
        await assert.rejects(upgrade(namespace, { mysqld: { max_connections: 322 } }), refusal);
        const cure = { skipChecks: true, service: { annotations: { cured: 'yes' } } };
        await namespace.helm(['upgrade', DB, CHART, '--reuse-values'], cure);
        assert.equal(await namespace.field(`service/${DB}-rw`, '.metadata.annotations.cured'), 'yes');
        await assert.rejects(namespace.helm(['rollback', DB, revision]), refusal);
      });
      await namespace.healthy(DB);
      // Helm leaves a refused rollback pending, and takes no upgrade until another one has finished.
      await namespace.helm(['rollback', DB, revision, ...WAIT]);
      await upgrade(namespace, {});
      assert.equal(await lastPod(), before, 'A refused change has restarted a pod.');
    },
  },
  upgrade: {
    kind: 'planned',
    run: async (namespace) => {
      const [, image] = namespace.kubernetes.images;
      const secrets = await namespace.secretsOf(DB);
      await assert.rejects(upgrade(namespace, { settings: { proxy: { wrokers: 1 } } }), /wrokers/);
      await upgrade(namespace, { image: imageValues(image) });
      const images = await namespace.kubectl('get', 'pods', '-l', NODES, '-o', 'jsonpath={..spec.containers[0].image}');
      assert.deepEqual(images.split(' '), [image, image, image]);
      assert.ok((await namespace.secretsOf(DB)) === secrets, 'The upgrade has changed a Secret.');
    },
  },
  'restart-all': {
    kind: 'failure',
    run: async (namespace) => void (await namespace.kubectl('delete', 'pods', '-l', NODES)),
  },
};
