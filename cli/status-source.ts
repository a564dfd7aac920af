import type { NodeId } from '../base/brands.ts';
import { PhxError } from '../base/errors.ts';
import { systemClock } from '../base/system/system-clock.ts';
import { nodeList, sentence } from '../base/text/wording.ts';
import { readNodeConfig } from '../config/config.ts';
import type { Reply } from '../observe/status/reply.ts';
import type { StatusSource } from '../observe/status/status-collector.ts';
import { certificateAdvice, whyUnknown } from '../observe/status/unasked.ts';
import { ownCertificateFault } from '../proto/tls-files.ts';
import { absoluteDir, existingCluster, statusSourceOf } from './local/cluster-dir.ts';
import { say } from './output.ts';

// This file finds the cluster that a command is about, and the nodes to ask.

/** The flags that say which cluster a command is about. */
export type Where = Readonly<{ dir: string; config?: string; timeout?: number }>;

/** How long a command without a timeout waits for nodes that are slow to answer. */
const PATIENCE_SECONDS = 15;

/** Returns the nodes to ask: those of a cluster on this machine, or those that a configuration lists. */
export function sourceOf(flags: Where): StatusSource {
  const source = nodesToAsk(flags);
  warnOfCertificate(source);
  return { ...source, patienceMs: (flags.timeout ?? PATIENCE_SECONDS) * 1000 };
}

let hasWarned = false;

/** The command goes on, because some commands can do their work without an answer from any node. */
function warnOfCertificate({ security }: StatusSource): void {
  if (hasWarned) return;
  try {
    const fault = ownCertificateFault(security.tls, systemClock.wall());
    hasWarned = fault !== null;
    if (fault !== null) say(`warning: ${sentence(fault.words)} ${certificateAdvice(fault)}`);
  } catch {
    // The first call to a node reports files that cannot be read.
  }
}

function nodesToAsk(flags: Where): StatusSource {
  if (flags.config === undefined) {
    const dir = absoluteDir(flags.dir);
    return statusSourceOf(dir, existingCluster(dir));
  }
  const config = readNodeConfig(flags.config);
  const nodeDirs = new Map<NodeId, string>([[config.node, config.dataDir]]);
  return { cluster: config.cluster, nodes: config.nodes, security: config.adminSecurity, nodeDirs, self: config.node };
}

/** @throws PhxError UNAVAILABLE if the replies show only this command's own trouble, and nothing about the cluster */
export function requireKnown(replies: ReadonlyMap<number, Reply>): void {
  const trouble = whyUnknown(replies);
  if (trouble !== null) throw new PhxError('UNAVAILABLE', sentence(trouble.what), { hint: trouble.next });
}

/** @throws PhxError CONFIG_INVALID if the cluster has no such node */
export function requireNode<Node extends Readonly<{ id: number }>>(nodes: readonly Node[], wanted: number): Node {
  const node = nodes.find(({ id }) => id === wanted);
  if (node !== undefined) return node;
  const known = nodeList(nodes.map(({ id }) => id));
  throw new PhxError('CONFIG_INVALID', `There is no node ${wanted}. The cluster has ${known}.`);
}
