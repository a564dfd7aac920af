// The test's namespace, and the commands that it runs there.

import assert from 'node:assert/strict';
import type { ClusterStatus } from '../../observe/status/status.ts';
import type { Verdict } from '../../observe/status/verdict.ts';
import { eventually } from '../support/wait.ts';
import { type Kubernetes, run } from './kubernetes.ts';

export const NAMESPACE = 'phxsql-test';
export const CHART = 'deploy/helm/phxsql';
export const WAIT_MS = 600_000;
export const WAIT = ['--wait', '--timeout', '10m'] as const;
/** Helm runs as this user, who has no permission outside the namespace. */
const INSTALLER = 'phxsql-installer';

export const podOf = (release: string, node: number): string => `${release}-${node - 1}`;
export const selectorOf = (release: string): string => `app.kubernetes.io/instance=${release}`;

export function imageValues(image: string): Readonly<{ repository: string; tag: string }> {
  const colon = image.lastIndexOf(':');
  return { repository: image.slice(0, colon), tag: image.slice(colon + 1) };
}

export class Namespace {
  readonly kubernetes: Kubernetes;

  constructor(kubernetes: Kubernetes) {
    this.kubernetes = kubernetes;
  }

  /** It enforces the restricted Pod Security Standard. It fails if the namespace exists. */
  async create(): Promise<void> {
    await this.kubectl('create', 'namespace', NAMESPACE);
    await this.kubectl('label', 'namespace', NAMESPACE, 'pod-security.kubernetes.io/enforce=restricted');
    await this.kubectl('create', 'rolebinding', INSTALLER, '--clusterrole=admin', `--user=${INSTALLER}`);
  }

  command(...args: string[]): readonly string[] {
    return [...this.kubernetes.kubectl, '--namespace', NAMESPACE, ...args];
  }

  kubectl(...args: string[]): Promise<string> {
    return run(this.command(...args));
  }

  apply(manifest: string | object): Promise<string> {
    return run(this.command('apply', '-f', '-'), typeof manifest === 'string' ? manifest : JSON.stringify(manifest));
  }

  putSecret(name: string, stringData: Readonly<Record<string, string>>): Promise<string> {
    return this.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData });
  }

  helm(args: readonly string[], values?: object): Promise<string> {
    const common = [...this.kubernetes.helm, '--namespace', NAMESPACE, '--kube-as-user', INSTALLER];
    return run([...common, ...args, ...(values === undefined ? [] : ['--values', '-'])], JSON.stringify(values));
  }

  field(object: string, path: string): Promise<string> {
    return this.kubectl('get', object, '-o', `jsonpath={${path}}`);
  }

  /** The data of the Secrets that the chart has made for a release. */
  secretsOf(release: string): Promise<string> {
    return this.kubectl('get', 'secrets', '-l', selectorOf(release), '-o', 'jsonpath={.items[*].data}');
  }

  phxsql(pod: string, ...args: string[]): Promise<string> {
    return this.kubectl('exec', pod, '--', 'phxsql', ...args);
  }

  async sql(release: string, statement: string): Promise<readonly string[]> {
    const output = await this.phxsql(podOf(release, 1), 'sql', '-e', statement, '--', '--skip-column-names', '--batch');
    return output.split('\n').filter((line) => line !== '');
  }

  async status(release: string): Promise<ClusterStatus> {
    return JSON.parse(await this.phxsql(podOf(release, 1), 'status', '--json', '--timeout', '10')) as ClusterStatus;
  }

  /** Waits until exactly `size` pods are ready, and all of them vote and serve. Returns the master's pod. */
  healthy(release: string, size = 3): Promise<string> {
    const look = async (): Promise<string> => {
      const counts = await this.field(`statefulset/${release}`, '.status.replicas} {.status.availableReplicas');
      assert.equal(counts, `${size} ${size}`);
      const status = await this.status(release);
      assert.deepEqual(status.voters, { total: size, reachable: size });
      const sound = status.nodes.filter(
        ({ serving, notes }) => serving && !notes.some(({ about }) => about === 'vote'),
      );
      assert.ok(
        sound.length === size && status.nodes.length === size && status.master !== null,
        (status as ClusterStatus & { verdict: Verdict }).verdict.text,
      );
      return podOf(release, status.master);
    };
    return eventually(`${release} is healthy with ${size} voters`, look, { limitMs: WAIT_MS, everyMs: 3000 });
  }

  /** Removes a release with its volumes and Secrets, as docs/KUBERNETES.md says. */
  async erase(release: string): Promise<void> {
    await this.helm(['uninstall', release, '--ignore-not-found', ...WAIT]);
    const kinds = 'all,pvc,secret,configmap,serviceaccount,role,rolebinding,pdb,networkpolicy';
    await this.kubectl('delete', kinds, '-l', selectorOf(release));
  }
}
