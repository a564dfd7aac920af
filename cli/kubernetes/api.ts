// The few calls to the Kubernetes API that the chart's jobs make, in their own namespace.

import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { json } from 'node:stream/consumers';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { Release } from './release.ts';

export type Data = Readonly<Record<string, string>>;
/** Secrets and ConfigMaps both hold named texts. */
export type Kind = 'secrets' | 'configmaps';

export interface Kubernetes {
  /** Returns null if the object does not exist. */
  read(kind: Kind, name: string): Promise<Data | null>;
  /** Fails if the object exists, so nothing is ever made twice. */
  create(kind: Kind, name: string, data: Data): Promise<void>;
  /** Changes only the given keys. */
  update(kind: Kind, name: string, data: Data): Promise<void>;
  /** The replicas that the release's StatefulSet asks for, or null if it does not exist. */
  replicas(): Promise<number | null>;
  hasVolume(node: number): Promise<boolean>;
}

const ACCOUNT_DIR = '/var/run/secrets/kubernetes.io/serviceaccount';
const CALL_MS_MAX = 30_000;

type Answer = Readonly<{ data?: Data; spec?: { replicas?: number }; message?: string }>;

/** Uses the pod's service account. */
export function kubernetesOf({ name: release, namespace }: Release): Kubernetes {
  const core = `/api/v1/namespaces/${namespace}`;
  const labels = { 'app.kubernetes.io/name': 'phxsql', 'app.kubernetes.io/instance': release };
  const stored = (kind: Kind, data: Data): Data => (kind === 'secrets' ? recoded(data, 'utf8', 'base64') : data);
  return {
    read: async (kind, name) => {
      const found = await call('GET', `${core}/${kind}/${name}`);
      if (found === null) return null;
      return kind === 'secrets' ? recoded(found.data ?? {}, 'base64', 'utf8') : (found.data ?? {});
    },
    create: async (kind, name, data) => {
      await call('POST', `${core}/${kind}`, { metadata: { name, labels }, data: stored(kind, data) });
    },
    update: async (kind, name, data) => {
      await call('PATCH', `${core}/${kind}/${name}`, { data: stored(kind, data) });
    },
    replicas: async () =>
      (await call('GET', `/apis/apps/v1/namespaces/${namespace}/statefulsets/${release}`))?.spec?.replicas ?? null,
    hasVolume: async (node) =>
      (await call('GET', `${core}/persistentvolumeclaims/data-${release}-${node - 1}`)) !== null,
  };
}

const recoded = (data: Data, from: BufferEncoding, to: BufferEncoding): Data =>
  Object.fromEntries(Object.entries(data).map(([key, text]) => [key, Buffer.from(text, from).toString(to)]));

/** Returns null if a GET finds nothing. @throws PhxError UNAVAILABLE */
async function call(method: 'GET' | 'POST' | 'PATCH', path: string, body?: object): Promise<Answer | null> {
  try {
    const options = {
      host: process.env['KUBERNETES_SERVICE_HOST'],
      port: process.env['KUBERNETES_SERVICE_PORT'],
      ca: readFileSync(`${ACCOUNT_DIR}/ca.crt`),
      method,
      path,
      headers: {
        authorization: `Bearer ${readFileSync(`${ACCOUNT_DIR}/token`, 'utf8')}`,
        'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      },
      signal: AbortSignal.timeout(CALL_MS_MAX),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(options, resolve).on('error', reject).end(JSON.stringify(body));
    });
    const answer = (await json(response)) as Answer;
    const { statusCode = 0 } = response;
    if (statusCode === 404 && method === 'GET') return null;
    if (statusCode >= 300) throw new Error(answer.message ?? `status ${statusCode}`);
    return answer;
  } catch (error) {
    throw new PhxError('UNAVAILABLE', `The Kubernetes API did not carry out ${method} ${path}: ${reasonOf(error)}`);
  }
}
