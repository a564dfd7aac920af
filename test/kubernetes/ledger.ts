// Runs writer.ts in a pod, and keeps the list of the rows that the cluster has acknowledged to it.

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { build } from 'esbuild';
import { eventually } from '../support/wait.ts';
import { ROOT } from './kubernetes.ts';
import { NAMESPACE, type Namespace, WAIT_MS } from './namespace.ts';

export type Gap = Readonly<{ ms: number; at: string; errors: readonly string[] }>;

/** A gap is shown if it is the longest of its step, or at least this long. */
const SHOWN_MS = 500;

export class Ledger {
  readonly #namespace: Namespace;
  /** The times are by the writer's clock. `errors` came just before the row. */
  readonly #rows: { at: number; id: string; errors: readonly string[] }[] = [];
  #writer: ChildProcess | null = null;

  constructor(namespace: Namespace) {
    this.#namespace = namespace;
  }

  get count(): number {
    return this.#rows.length;
  }

  /** Does nothing if the writer runs. It verifies the server's certificate by the Service's full name. */
  async start(release: string): Promise<void> {
    if (this.#writer !== null) return;
    const namespace = this.#namespace;
    await namespace.sql(release, 'CREATE TABLE IF NOT EXISTS my_shop.ledger (id BIGINT PRIMARY KEY)');
    await this.stop();
    await namespace.apply(writerPod(release, namespace.kubernetes.images[0]));
    await namespace.kubectl('wait', '--for=condition=Ready', 'pod/writer', '--timeout=5m');
    const entryPoints = [join(ROOT, 'test/kubernetes/writer.ts')];
    const { outputFiles } = await build({ entryPoints, bundle: true, platform: 'node', write: false });
    const [file = '', ...args] = namespace.command('exec', '-i', 'writer', '--', 'node', '-');
    const writer = spawn(file, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    writer.stdin.end(outputFiles[0]?.text);
    let errors: string[] = [];
    createInterface(writer.stdout).on('line', (line) => {
      const [at, id = '', ...words] = line.split(' ');
      if (id === 'error') errors.push(words.join(' '));
      else this.#rows.push({ at: Number(at), id, errors });
      if (id !== 'error') errors = [];
    });
    this.#writer = writer;
    await this.nextRows().catch((error: Error) => assert.fail(`${error.message}: ${errors.at(-1)}`));
  }

  async stop(): Promise<void> {
    this.#writer?.kill();
    this.#writer = null;
    await this.#namespace.kubectl('delete', 'pod', 'writer', '--ignore-not-found', '--now');
  }

  async nextRows(): Promise<void> {
    const wanted = this.count + 20;
    await eventually('the writer has more rows acknowledged', () => this.count >= wanted, { limitMs: WAIT_MS / 4 });
  }

  /** Returns the gaps between acknowledgements since the ledger had `count` rows, the longest first. */
  gapsSince(count: number): readonly Gap[] {
    const rows = this.#rows.slice(Math.max(0, count - 1));
    const gaps = rows.slice(1).map(({ at, errors }, i) => ({
      ms: at - (rows[i]?.at ?? at),
      at: new Date(at).toISOString().slice(11, 23),
      errors: [...new Set(errors)],
    }));
    return gaps.sort((a, b) => b.ms - a.ms).filter(({ ms }, i) => i === 0 || ms >= SHOWN_MS);
  }

  async requireAllIn(release: string): Promise<void> {
    const acknowledged = this.#rows.map(({ id }) => id);
    const stored = new Set(await this.#namespace.sql(release, 'SELECT id FROM my_shop.ledger'));
    const lost = acknowledged.filter((id) => !stored.has(id));
    assert.ok(acknowledged.length > 0, 'No row was acknowledged.');
    assert.deepEqual(lost, [], `${release} has lost ${lost.length} of ${acknowledged.length} acknowledged rows.`);
  }
}

function writerPod(release: string, image: string): object {
  const container = {
    name: 'writer',
    image,
    imagePullPolicy: 'IfNotPresent',
    command: ['tini', '--', 'sleep', 'infinity'],
    env: [
      { name: 'HOST', value: `${release}-rw.${NAMESPACE}.svc.cluster.local` },
      { name: 'PASSWORD', valueFrom: { secretKeyRef: { name: `${release}-user`, key: 'password' } } },
    ],
    // Without a request, the writer would be the first to starve on a busy machine, and would measure its own pauses.
    resources: { requests: { cpu: '250m' } },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
    volumeMounts: [{ name: 'tls', mountPath: '/tls' }],
  };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'writer' },
    spec: {
      securityContext: { runAsNonRoot: true, runAsUser: 3306, seccompProfile: { type: 'RuntimeDefault' } },
      containers: [container],
      volumes: [{ name: 'tls', secret: { secretName: `${release}-tls`, items: [{ key: 'ca.crt', path: 'ca.crt' }] } }],
    },
  };
}
