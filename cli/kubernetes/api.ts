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

export type StatefulSet = Readonly<{ replicas: number; readyReplicas: number; annotations: Data }>;

export interface Kubernetes {
  /** Returns null if the object does not exist. */
  read(kind: Kind, name: string): Promise<Data | null>;
  /** Fails if the object exists, so nothing is ever made twice. */
  create(kind: Kind, name: string, data: Data): Promise<void>;
  /** Changes only the given keys, and protects the object from pruning as `create` does. */
  update(kind: Kind, name: string, data: Data): Promise<void>;
  /** Returns null if the release's StatefulSet does not exist. */
  statefulSet(): Promise<StatefulSet | null>;
  /** Fails if Kubernetes would refuse this spec for the StatefulSet. It changes nothing. */
  tryStatefulSet(spec: object): Promise<void>;
  /** A volume is 'used' once it has been marked as that of a cluster that has had a master. */
  volume(node: number): Promise<'none' | 'unmarked' | 'used'>;
  markVolumeUsed(node: number): Promise<void>;
}

const ACCOUNT_DIR = '/var/run/secrets/kubernetes.io/serviceaccount';
const CALL_MS_MAX = 30_000;

const USED = 'phxsql/used';
/** Argo CD would otherwise delete these objects, because they have the release's label but are not in the chart. */
const KEPT: Data = {
  'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false',
  'argocd.argoproj.io/compare-options': 'IgnoreExtraneous',
};

type Answer = Readonly<{
  metadata?: { annotations?: Data };
  data?: Data;
  spec?: { replicas?: number };
  status?: { readyReplicas?: number };
  message?: string;
}>;

/** Uses the pod's service account. */
export function kubernetesOf({ name: release, namespace }: Release): Kubernetes {
  const core = `/api/v1/namespaces/${namespace}`;
  const statefulSet = `/apis/apps/v1/namespaces/${namespace}/statefulsets/${release}`;
  const claimOf = (node: number): string => `${core}/persistentvolumeclaims/data-${release}-${node - 1}`;
  const labels = { 'app.kubernetes.io/name': 'phxsql', 'app.kubernetes.io/instance': release };
  const stored = (kind: Kind, data: Data): Data => (kind === 'secrets' ? recoded(data, 'utf8', 'base64') : data);
  return {
    read: async (kind, name) => {
      const found = await call('GET', `${core}/${kind}/${name}`);
      if (found === null) return null;
      return kind === 'secrets' ? recoded(found.data ?? {}, 'base64', 'utf8') : (found.data ?? {});
    },
    create: async (kind, name, data) => {
      await call('POST', `${core}/${kind}`, {
        metadata: { name, labels, annotations: KEPT },
        data: stored(kind, data),
      });
    },
    update: async (kind, name, data) => {
      await call('PATCH', `${core}/${kind}/${name}`, { metadata: { annotations: KEPT }, data: stored(kind, data) });
    },
    statefulSet: async () => {
      const found = await call('GET', statefulSet);
      if (found === null) return null;
      const { spec, status, metadata } = found;
      return {
        replicas: spec?.replicas ?? 0,
        readyReplicas: status?.readyReplicas ?? 0,
        annotations: metadata?.annotations ?? {},
      };
    },
    tryStatefulSet: async (spec) => {
      await call('PATCH', `${statefulSet}?dryRun=All`, [{ op: 'replace', path: '/spec', value: spec }]);
    },
    volume: async (node) => {
      const found = await call('GET', claimOf(node));
      if (found === null) return 'none';
      return found.metadata?.annotations?.[USED] === undefined ? 'unmarked' : 'used';
    },
    markVolumeUsed: async (node) => {
      await call('PATCH', claimOf(node), { metadata: { annotations: { ...KEPT, [USED]: 'true' } } });
    },
  };
}

const recoded = (data: Data, from: BufferEncoding, to: BufferEncoding): Data =>
  Object.fromEntries(Object.entries(data).map(([key, text]) => [key, Buffer.from(text, from).toString(to)]));

/** Returns null if a GET finds nothing. @throws PhxError UNAVAILABLE */
async function call(method: 'GET' | 'POST' | 'PATCH', path: string, body?: object): Promise<Answer | null> {
  const patchType = Array.isArray(body) ? 'application/json-patch+json' : 'application/merge-patch+json';
  try {
    const options = {
      host: process.env['KUBERNETES_SERVICE_HOST'],
      port: process.env['KUBERNETES_SERVICE_PORT'],
      ca: readFileSync(`${ACCOUNT_DIR}/ca.crt`),
      method,
      path,
      headers: {
        authorization: `Bearer ${readFileSync(`${ACCOUNT_DIR}/token`, 'utf8')}`,
        'content-type': method === 'PATCH' ? patchType : 'application/json',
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
