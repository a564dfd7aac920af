// Reads what the chart tells its pods and jobs, and derives the names of a release's nodes and Services.

import * as z from 'zod';
import { nodeId } from '../../base/brands.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import type { NodeAddress } from '../../base/topology.ts';
import { DEFAULT_PORTS } from '../../config/config-schema.ts';
import { POD_NODES_MAX } from '../../observe/status/size-status.ts';

/** It has no size, so a change of the size restarts no pod, and no pod can act on an old size. */
const releaseSchema = z.object({
  name: z.string().min(1),
  namespace: z.string().min(1),
  domain: z.string().min(1),
  /** The Secret with the user's own certificate for MySQL clients, or ''. */
  tlsSecret: z.string(),
  hasBackupKey: z.boolean(),
  listen: z.string().optional(),
  /** Tables of the node's configuration, [mysqld] included. */
  settings: z.record(z.string(), z.record(z.string(), z.unknown())),
});

const secretSchema = z.object({ name: z.string().min(1), generate: z.boolean() });

const restoreSchema = z.object({
  from: z.string(),
  toTime: z.string(),
  toGtid: z.string(),
  beforeGtid: z.string(),
  allowUnencrypted: z.boolean().optional(),
  acceptWrongData: z.boolean().optional(),
});

/** Only the jobs get this. */
const requestSchema = z.object({
  size: z.int().min(1).max(POD_NODES_MAX),
  database: z.string().regex(/^\w*$/),
  user: z.string().regex(/^\w*$/),
  restore: restoreSchema,
  extraNames: z.array(z.string()),
  /** Only the job `prepare` gets these two. The StatefulSet is the one that is about to be applied. */
  skipChecks: z.boolean().optional(),
  statefulSet: z
    .object({ metadata: z.object({ annotations: z.record(z.string(), z.string()) }), spec: z.looseObject({}) })
    .optional(),
  secrets: z.object({ cluster: secretSchema, root: secretSchema, user: secretSchema }),
});

export type Release = Readonly<z.infer<typeof releaseSchema>>;
export type Request = Readonly<z.infer<typeof requestSchema>>;
export type Restore = Readonly<z.infer<typeof restoreSchema>>;

export const readRelease = (env: NodeJS.ProcessEnv): Release => parsed(releaseSchema, env['CHART_RELEASE']);
export const readRequest = (env: NodeJS.ProcessEnv): Request => parsed(requestSchema, env['CHART_REQUEST']);
export const parseRestore = (json: string): Restore => parsed(restoreSchema, json);

function parsed<T>(schema: z.ZodType<T>, json = ''): T {
  try {
    return schema.parse(JSON.parse(json));
  } catch (error) {
    throw new PhxError('CONFIG_INVALID', `Cannot read the values of the Helm chart: ${reasonOf(error)}`, {
      hint: 'The chart and the image must be of the same version.',
    });
  }
}

/** The first three nodes create a cluster, whatever its size, and are never removed. */
export const FOUNDERS = 3;

export const idsUpTo = (count: number): readonly number[] => Array.from({ length: count }, (_, i) => i + 1);

/** Pod NAME-0 is node 1. */
export function nodeOfPod({ name }: Release, pod: string): number {
  const node = idsUpTo(POD_NODES_MAX).find((id) => pod === `${name}-${id - 1}`);
  if (node !== undefined) return node;
  throw new PhxError('CONFIG_INVALID', `${pod} is not one of the ${POD_NODES_MAX} pods that ${name} can have.`, {
    hint: 'Scale the StatefulSet back, and change the size only with `helm upgrade --set size=N`.',
  });
}

export function addressOf({ name, namespace, domain }: Release, node: number): NodeAddress {
  return { id: nodeId(node), host: `${name}-${node - 1}.${name}-nodes.${namespace}.svc.${domain}`, ...DEFAULT_PORTS };
}

/** Every name under which a client in any namespace can reach the three Services. */
export function serviceNames({ name, namespace, domain }: Release): readonly string[] {
  const endings = ['', `.${namespace}`, `.${namespace}.svc`, `.${namespace}.svc.${domain}`];
  return ['rw', 'ro', 'split'].flatMap((port) => endings.map((ending) => `${name}-${port}${ending}`));
}
