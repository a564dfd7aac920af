// Lints and renders the Helm chart. `npm run test:kubernetes` runs it on a real Kubernetes.

import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { StatefulSet } from 'kubernetes-models/apps/v1';
import { CronJob, Job } from 'kubernetes-models/batch/v1';
import { NetworkPolicy } from 'kubernetes-models/networking.k8s.io/v1';
import { PodDisruptionBudget } from 'kubernetes-models/policy/v1';
import { Role, RoleBinding } from 'kubernetes-models/rbac.authorization.k8s.io/v1';
import { Service, ServiceAccount } from 'kubernetes-models/v1';
import { beforeAll, describe, expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { podConfig } from '../../../cli/kubernetes/pod-config.ts';
import { addressOf, idsUpTo, readRelease, readRequest, serviceNames } from '../../../cli/kubernetes/release.ts';
import { defaultCacheDir } from '../../../config/install/cache-dir.ts';
import { version } from '../../../node/entry.ts';
import { FULL } from '../../support/tier.ts';

const DEPLOY = new URL('../../../deploy/', import.meta.url).pathname;
const CHART = join(DEPLOY, 'helm/phxsql');
const MODELS = {
  StatefulSet,
  CronJob,
  Job,
  NetworkPolicy,
  PodDisruptionBudget,
  Role,
  RoleBinding,
  Service,
  ServiceAccount,
};
const EVERYTHING = {
  size: 5,
  image: { pullSecrets: ['pull'] },
  mysqld: { max_connections: 1_000_000 },
  settings: { proxy: { workers: 2 } },
  auth: { database: 'shop', user: 'app', rootSecret: 'mine' },
  tls: { issuerRef: { name: 'company' }, extraNames: ['db.example.com', '192.0.2.7'] },
  backup: { target: 's3://backups/new', credentialsSecret: 's3', keySecret: 'key' },
  restore: { from: 's3://backups/old', toTime: '2027-01-31 10:00' },
  monitoring: { enabled: true, labels: { release: 'prometheus' } },
  placement: { hosts: 'preferred', zones: 'required', nodeSelector: { disk: 'ssd' }, priorityClassName: 'high' },
  extraEnv: [{ name: 'AWS_REGION', value: 'eu-west-1' }],
};

type Env = readonly Readonly<{ name: string; value?: string }>[];
type Template = Readonly<{ spec: { containers: readonly [{ env: Env }] } }>;
type Manifest = Readonly<{ kind: string; spec: Record<string, unknown> & { template: Template } }>;

const envOf = ({ spec }: Template) =>
  Object.fromEntries(spec.containers[0].env.map(({ name, value }) => [name, value]));

/** PHXSQL_TEST_HELM names the program. Otherwise micromamba installs it from conda-forge into the cache, once. */
function findHelm(): string {
  const prefix = join(defaultCacheDir(process.env), 'helm');
  const helm = process.env['PHXSQL_TEST_HELM'] || join(prefix, 'bin', 'helm');
  if (!existsSync(helm))
    execFileSync('micromamba', [
      'create',
      '-y',
      '-p',
      prefix,
      '--override-channels',
      '-c',
      'conda-forge',
      'kubernetes-helm',
    ]);
  return helm;
}

describe.runIf(FULL)('the Helm chart', () => {
  let program: string;
  const helm = (args: readonly string[], values: object): string =>
    execFileSync(program, [...args, CHART, '--values', '-'], {
      input: JSON.stringify(values),
      stdio: 'pipe',
    }).toString();
  const render = (values: object): readonly Manifest[] =>
    parseAllDocuments(helm(['template', '--namespace', 'shop', 'db'], values)).map((each) => each.toJS() as Manifest);
  const specOf = (manifests: readonly Manifest[], kind: string) => manifests.find((each) => each.kind === kind)!.spec;

  beforeAll(() => {
    program = findHelm();
  });

  test.each([
    [{}, '/ready'],
    [{ readyWithoutMajority: true }, '/ready?majority=optional'],
  ])('with %o, the readiness probe asks for %s', (values, path) => {
    const [container] = specOf(render(values), 'StatefulSet').template.spec.containers;
    expect(container).toMatchObject({ readinessProbe: { httpGet: { path } } });
  });

  test.each([
    [{ target: 's3://b/p' }, { retention_days: 30 }],
    [{ target: 's3://b/p', retentionDays: 30 }, { retention_days: 3 }],
    [{ retentionDays: 30 }, { target: 's3://b/p' }],
  ])('keeps backups for the longest time that is given: %j and %j', (backup, table) => {
    const { template } = specOf(render({ backup, settings: { backup: table } }), 'StatefulSet');
    expect(readRelease(envOf(template)).settings['backup']).toMatchObject({ target: 's3://b/p', retention_days: 30 });
  });

  test.each<[object, ...string[]]>([
    [{}],
    [EVERYTHING],
    [{ backup: { schedule: '03:00' } }, 'until backup.target is set'],
    [{ backup: { target: 's3://b/p' }, settings: { backup: { schedule: '03:00' } } }, 'schedule. The nodes use 02:00'],
    [{ auth: { userSecret: 's' }, monitoring: { labels: { a: 'b' } } }, 'auth.userSecret', 'monitoring.labels'],
    [{ tls: { existingSecret: 's', extraNames: ['db'] } }, 'tls.extraNames'],
    [{ podLabels: { 'app.kubernetes.io/name': 'db' } }, 'in podLabels'],
  ])('names the values that have no effect in its notes (%#)', (values, ...warnings) => {
    // `helm template` does not print the notes, and `helm install` may ask a cluster. So a manifest includes them.
    using copy = mkdtempDisposableSync(join(tmpdir(), 'phxsql-chart-'));
    cpSync(CHART, copy.path, { recursive: true });
    writeFileSync(
      join(copy.path, 'templates/notes.yaml'),
      'notes: {{ include "phxsql/templates/NOTES.txt" . | toJson }}',
    );
    const args = ['template', 'db', copy.path, '--show-only', 'templates/notes.yaml', '--values', '-'];
    const { notes } = parse(execFileSync(program, args, { input: JSON.stringify(values) }).toString());
    expect(notes.match(/^WARNING.*/gm) ?? []).toEqual(warnings.map((text) => expect.stringContaining(text)));
  });

  test.each([
    ['its defaults', {}, []],
    ['every feature', EVERYTHING, ['Certificate', 'PrometheusRule', 'ServiceMonitor']],
  ])('passes the linter and the schemas of Kubernetes with %s', (_, values, ofOperators) => {
    expect(helm(['lint', '--strict'], values)).toContain('0 chart(s) failed');
    const unknown: string[] = [];
    for (const manifest of render(values)) {
      const Model = MODELS[manifest.kind as keyof typeof MODELS] as
        | (new (
            value: never,
          ) => { validate(): void })
        | undefined;
      if (Model === undefined) unknown.push(manifest.kind);
      else new Model(manifest as never).validate();
    }
    expect(unknown.sort()).toEqual(ofOperators);
  });

  test('has the version of the program', () => {
    const chart = parse(readFileSync(join(CHART, 'Chart.yaml'), 'utf8'));
    expect(chart).toMatchObject({ version: version(), appVersion: version() });
  });

  test('renders the same each time, and the same pods for both sizes', () => {
    expect(render({})).toEqual(render({}));
    expect(specOf(render({ size: 5 }), 'StatefulSet').template).toEqual(specOf(render({}), 'StatefulSet').template);
  });

  test('gives the jobs their values, cert-manager all names, and Prometheus our rules', () => {
    const manifests = render(EVERYTHING);
    const env = envOf(specOf(manifests, 'Job').template);
    const release = readRelease(env);
    expect(release.settings).toMatchObject({ mysqld: EVERYTHING.mysqld, backup: { target: 's3://backups/new' } });
    expect(readRequest(env)).toMatchObject({ size: 5, secrets: { root: { name: 'mine', generate: false } } });
    const hosts = idsUpTo(5).map((node) => addressOf(release, node).host);
    expect(specOf(manifests, 'Certificate')).toMatchObject({
      secretName: release.tlsSecret,
      dnsNames: [...serviceNames(release), ...hosts, 'db.example.com'],
      ipAddresses: ['192.0.2.7'],
    });
    const rules = parse(readFileSync(join(DEPLOY, 'prometheus/alerts.yml'), 'utf8'));
    expect(specOf(manifests, 'PrometheusRule'), 'Copy alerts.yml into the files of the chart.').toEqual(rules);
  });

  test('takes the values that other charts have', () => {
    const manifests = render({
      enabled: true,
      fullnameOverride: 'orders',
      podLabels: { team: 'shop', 'app.kubernetes.io/name': 'other' },
      image: { tag: 20261231 },
      settings: { listen: '::' },
      platformAssignsUser: true,
    });
    expect(JSON.stringify(manifests)).not.toMatch(/\bdb\b|runAsUser|runAsGroup|fsGroup\b/);
    for (const kind of ['StatefulSet', 'Job']) {
      const { template } = specOf(manifests, kind);
      expect(template).toMatchObject({
        metadata: { labels: { team: 'shop', 'app.kubernetes.io/name': 'phxsql' } },
        spec: { containers: [{ image: 'phxsql:20261231' }] },
      });
      const release = readRelease(envOf(template));
      expect(podConfig(release, 1, 'member')).toMatch(/cluster = "orders".*listen = "::"/s);
    }
  });

  test('gives the first job the StatefulSet to try', () => {
    const manifests = render(EVERYTHING);
    const prepare = manifests.findLast(({ kind }) => kind === 'Job')!;
    expect(readRequest(envOf(prepare.spec.template)).statefulSet?.spec).toEqual(specOf(manifests, 'StatefulSet'));
  });

  test.each([
    [{ image: { tag: 1.1 } }, 'tag'],
    [{ replicas: 5 }, 'replicas'],
    [{ size: 4 }, 'size'],
    [{ backup: { traget: 's3://backups/db' } }, 'traget'],
    [{ settings: { porxy: {} } }, 'porxy'],
    [{ auth: { user: 'root' } }, 'user'],
    [{ restore: { toTime: '10:00' } }, 'needs restore.from'],
    [{ restore: { from: 's3://b/a' }, backup: { target: 's3://b/a' } }, 'a backup.target of its own'],
    [{ tls: { existingSecret: 'a', issuerRef: { name: 'b' } } }, 'only one of'],
  ])('refuses %j', (values, reason) => expect(() => render(values)).toThrow(reason));
});
