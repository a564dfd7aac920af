import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { StatefulSet } from 'kubernetes-models/apps/v1';
import { NetworkPolicy } from 'kubernetes-models/networking.k8s.io/v1';
import { PodDisruptionBudget } from 'kubernetes-models/policy/v1';
import { Service } from 'kubernetes-models/v1';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { NODE_STOP_MS } from '../../../cli/local/manager.ts';
import { DEFAULT_PORTS } from '../../../config/config-schema.ts';
import { strayVariables } from '../../../config/config-shown.ts';
import { findProgram } from '../../../node/process/launcher.ts';
import { canRun } from '../../support/tier.ts';

const deploy = new URL('../../../deploy/', import.meta.url).pathname;
const read = (name: string): string => readFileSync(join(deploy, name), 'utf8');

type Manifest = Readonly<{ kind: string; metadata: { name: string }; spec: Record<string, unknown> }>;

describe('the Kubernetes manifest', () => {
  const documents = parseAllDocuments(read('kubernetes/phxsql.yaml'));
  const manifests = documents.map((document) => document.toJS() as Manifest);
  const one = (kind: string, name: string): Manifest =>
    manifests.find((each) => each.kind === kind && each.metadata.name === name)!;

  test('is valid by the schemas of Kubernetes', () => {
    expect(documents.flatMap(({ errors }) => errors)).toEqual([]);
    const models = { Service, StatefulSet, PodDisruptionBudget, NetworkPolicy };
    for (const manifest of manifests) {
      const Model = models[manifest.kind as keyof typeof models] as new (value: never) => { validate(): void };
      expect(() => new Model(manifest as never).validate(), `${manifest.kind} ${manifest.metadata.name}`).not.toThrow();
    }
    expect(manifests).toHaveLength(7);
    // The validator does reject an invalid manifest.
    const spoilt = { ...one('StatefulSet', 'phxsql'), spec: { replicas: 'three' } };
    expect(() => new StatefulSet(spoilt as never).validate()).toThrow();
  });

  test('no pod gets the variables of service links, which look like misspelt settings', () => {
    expect(strayVariables({ PHXSQL_SPLIT_PORT: 'tcp://10.0.0.1:3306' })).toEqual(['PHXSQL_SPLIT_PORT']);
    expect(one('StatefulSet', 'phxsql').spec).toMatchObject({ template: { spec: { enableServiceLinks: false } } });
    expect(parse(read('loadbalancer/kubernetes-probes.yaml'))).toMatchObject({ spec: { enableServiceLinks: false } });
  });

  test('its parts belong together', () => {
    const set = one('StatefulSet', 'phxsql').spec as {
      serviceName: string;
      replicas: number;
      selector: { matchLabels: object };
      template: {
        metadata: { labels: object };
        spec: { containers: [Container]; volumes: { name: string }[]; initContainers: [Container] };
      };
      volumeClaimTemplates: { metadata: { name: string } }[];
    };
    type Container = {
      ports: { name: string; containerPort: number }[];
      readinessProbe: { httpGet: { path: string; port: string } };
      volumeMounts: { name: string; mountPath: string }[];
    };
    const policy = one('NetworkPolicy', 'phxsql').spec as { ingress: { from?: object; ports: { port: string }[] }[] };
    const open = policy.ingress.flatMap(({ from, ports }) => ports.map(({ port }) => [port, from === undefined]));
    const named = set.template.spec.containers[0].ports.map(({ name }) => [
      name,
      !['rpc', 'mysqld', 'mysqld-admin'].includes(name),
    ]);
    expect(open.sort()).toEqual(named.sort());
    const headless = one('Service', set.serviceName).spec;
    expect(headless).toMatchObject({ clusterIP: 'None', publishNotReadyAddresses: true });
    const { labels } = set.template.metadata;
    expect(set.selector.matchLabels).toEqual(labels);
    const [node] = set.template.spec.containers;
    const ports = Object.fromEntries(node.ports.map(({ name, containerPort }) => [name, containerPort]));
    const { mysql: mysqld, ...others } = DEFAULT_PORTS;
    expect(ports).toEqual({ ...others, mysqld, 'mysqld-admin': mysqld + 77 });
    for (const { kind, spec } of manifests) {
      if (kind !== 'Service') continue;
      expect(spec['selector']).toEqual(labels);
      for (const { port, targetPort } of spec['ports'] as { port: number; targetPort?: string }[]) {
        expect(Object.keys(ports).includes(targetPort ?? '') || Object.values(ports).includes(port)).toBe(true);
      }
    }
    // A pod is ready when it serves in its role, and only a minority may be evicted at once.
    expect(node.readinessProbe.httpGet).toEqual({ path: '/ready', port: 'http' });
    const budget = one('PodDisruptionBudget', 'phxsql').spec as {
      minAvailable: number;
      selector: { matchLabels: object };
    };
    expect(budget.selector.matchLabels).toEqual(labels);
    expect(budget.minAvailable).toBeGreaterThan(set.replicas / 2);
    const volumes = new Set(
      [...set.template.spec.volumes, ...set.volumeClaimTemplates.map(({ metadata }) => metadata)].map(
        ({ name }) => name,
      ),
    );
    for (const container of [node, ...set.template.spec.initContainers]) {
      for (const mount of container.volumeMounts) expect(volumes).toContain(mount.name);
    }
    // The root file system is read-only, so every path that the image writes to needs a volume.
    expect(node.volumeMounts.map(({ mountPath }) => mountPath)).toEqual(
      expect.arrayContaining(['/var/lib/phxsql', '/etc/phxsql', '/var/cache/phxsql', '/tmp']),
    );
  });
});

describe('the compose files', () => {
  const dataVolume = (id: number) => `\${PHXSQL_NODE${id}_DATA:-node${id}-data}:/var/lib/phxsql`;
  const three = parse(read('compose.yaml'), { merge: true }) as Compose;
  const five = parse(read('compose.five.yaml'), { merge: true }) as Compose;
  type Compose = Readonly<{
    services: Record<string, { volumes?: string[]; ports?: string[]; command: string[] }>;
    volumes: object;
  }>;

  test('each node has its own keys and data, and ports nobody else has', () => {
    const services = { ...three.services, ...five.services };
    const published: string[] = [];
    for (const id of [1, 2, 3, 4, 5]) {
      const { volumes = [], ports = [] } = services[`node${id}`]!;
      expect(volumes).toEqual([
        `node${id}-keys:/etc/phxsql:ro`,
        dataVolume(id),
        'passwords:/passwords',
        'backups:/backups',
      ]);
      const wanted = [54321, 54322, 54323, 18080, 6000].map((port, i) => {
        const name = ['RW', 'RO', 'THIRD', 'HTTP', 'DUMP'][i];
        return `\${PHXSQL_LISTEN:-127.0.0.1}:\${PHXSQL_NODE${id}_${name}:-${port + 10 * (id - 1)}}:${port}`;
      });
      expect(ports).toEqual(wanted);
      published.push(...ports);
    }
    expect(new Set(published).size).toBe(published.length);
  });

  test('the nodes of both files have the same settings, and Compose builds the series that the Dockerfile does', () => {
    expect(parse(read('compose.five.yaml'))['x-node']).toEqual(parse(read('compose.yaml'))['x-node']);
    const series = `${read('Dockerfile')}${read('compose.yaml')}`.match(/(?<=MYSQL_SERIES(=|:-))[\d.]+/g);
    expect(series).toEqual(['9.7', '9.7', '9.7', '9.7']);
  });

  test('set-up makes keys for all of them, and no node sees it', () => {
    const made = [...(three.services['setup']?.volumes ?? []), ...(five.services['setup']?.volumes ?? [])];
    expect(made).toEqual([
      'setup:/setup',
      'passwords:/passwords',
      dataVolume(1),
      ...[1, 2, 3, 4, 5].map((id) => `node${id}-keys:/setup/node-${id}`),
    ]);
    expect(three.services['setup']?.command).toContain('--hosts=node1,node2,node3');
    expect(five.services['setup']?.command).toContain('--hosts=node1,node2,node3,node4,node5');
    const used = [
      ...made,
      ...Object.values({ ...three.services, ...five.services }).flatMap(({ volumes }) => volumes ?? []),
    ];
    const declared = Object.keys({ ...three.volumes, ...five.volumes });
    expect(new Set(used.map((volume) => volume.replace(/^\$\{\w+:-(.*)\}/, '$1').split(':')[0]))).toEqual(
      new Set(declared),
    );
  });
});

describe('the systemd unit', () => {
  const analyze = findProgram('systemd-analyze');
  let dir: string;
  beforeAll(() => {
    dir = mkdtempSync(join(tmpdir(), 'phxsql-unit-'));
  });
  afterAll(() => rmSync(dir, { recursive: true, force: true }));

  test.runIf(canRun(analyze === null ? 'systemd-analyze is not installed' : null))(
    'is understood, with what the example of a hook needs (needs systemd-analyze)',
    () => {
      const unit = join(dir, 'phxsql@node.service');
      copyFileSync(join(deploy, 'phxsql@.service'), unit);
      mkdirSync(`${unit}.d`);
      copyFileSync(join(deploy, 'hooks', 'phxsql-vip.conf'), join(`${unit}.d`, 'phxsql-vip.conf'));
      // It prints the settings that it does not know, but still exits with 0.
      const said = execFileSync('sh', ['-c', '"$0" verify --man=no "$1" 2>&1', analyze as string, unit], {
        encoding: 'utf8',
      });
      expect(said.split('\n').filter((line) => line.includes('phxsql'))).toEqual([]);
    },
  );

  test('does not limit the threads of mysqld, which needs one for each connection', () => {
    expect(read('phxsql@.service')).toMatch(/^TasksMax=infinity$/m);
  });

  test('SIGTERM reaches the supervisor alone, which gets more time than it needs to stop', () => {
    const unit = read('phxsql@.service');
    expect(unit).toMatch(/^KillMode=mixed$/m);
    const seconds = Number(/^TimeoutStopSec=(\d+)$/m.exec(unit)?.[1]);
    expect(seconds * 1000).toBeGreaterThan(NODE_STOP_MS);
  });
});

test.each([
  ['compose.yaml', /stop_grace_period: (\d+)m$/m, 60_000],
  ['compose.five.yaml', /stop_grace_period: (\d+)m$/m, 60_000],
  ['kubernetes/phxsql.yaml', /terminationGracePeriodSeconds: (\d+)$/m, 1000],
  ['helm/phxsql/templates/statefulset.yaml', /terminationGracePeriodSeconds: (\d+)$/m, 1000],
])('%s gives a node more time than it needs to stop', (file, setting, unitMs) => {
  expect(Number(setting.exec(read(file))?.[1]) * unitMs).toBeGreaterThan(NODE_STOP_MS);
});
