// The `phxsql ca` commands, which show, issue and rotate the cluster's certificates.
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { delay } from '../../../base/async.ts';
import { PhxError } from '../../../base/errors.ts';
import { writeAtomically } from '../../../base/system/durable-file.ts';
import { systemClock } from '../../../base/system/system-clock.ts';
import { nodeList } from '../../../base/text/wording.ts';
import { DAY_MS } from '../../../config/pki/authority.ts';
import { adminRequest, issueInto, mysqlRequest, nodeRequest, readAuthority } from '../../../config/pki/certificates.ts';
import { adminFileOf, caDirOf, caFileOf, mysqlCertificateOf, nodeFileOf } from '../../../config/pki/paths.ts';
import type { CertificateStatus } from '../../../proto/binlogsvr-types.ts';
import { certificatesIn } from '../../../proto/tls-files.ts';
import { clientOf } from '../../cluster-client.ts';
import { warnIfGiven } from '../../ignored-flags.ts';
import { beginAuthority, daysWithAuthority, finishAuthority, renew } from '../../local/certificate-rotation.ts';
import { COPY_ADVICE, copyShared, knownServiceNames } from '../../local/cluster-certificates.ts';
import { absoluteDir, type Cluster, nodeDirOf, readCluster, statusSourceOf } from '../../local/cluster-dir.ts';
import { managerOf } from '../../local/manager.ts';
import { report, say } from '../../output.ts';
import { columns } from '../../status-text.ts';

export type CaOptions = Readonly<{ dir: string; json?: true }>;

export type IssueOptions = CaOptions & Readonly<{ node?: number; host?: string; admin?: true; out?: string }>;

export type RotateOptions = CaOptions & Readonly<{ authority?: true; finish?: true; timeout: number }>;

const POLL_MS = 500;

type Shown = Readonly<{
  file: string;
  subject: string;
  names: string;
  serial: string;
  notAfter: string;
  daysLeft: number;
}>;

/** `phxsql ca show` */
export async function showCertificates(flags: CaOptions): Promise<void> {
  const { dir, cluster } = await clusterOf(flags);
  const now = systemClock.wall();
  const files = [
    caFileOf(caDirOf(dir)),
    adminFileOf(caDirOf(dir)),
    ...cluster.nodes.flatMap(({ id }) => [nodeFileOf(nodeDirOf(dir, id)), mysqlCertificateOf(nodeDirOf(dir, id))]),
  ];
  const shown = files.filter((file) => existsSync(file)).flatMap((file) => describe(file, now));
  const text = (flags.json ?? false) ? JSON.stringify(shown, null, 2) : table(shown, dir);
  process.stdout.write(`${text}\n`);
}

function describe(file: string, nowMs: number): readonly Shown[] {
  return certificatesIn(readFileSync(file, 'utf8')).map(({ subject, subjectAltName, serialNumber, validTo }) => ({
    file,
    subject: subject.replace(/^CN=/, ''),
    names: (subjectAltName ?? '').replaceAll('DNS:', '').replaceAll('IP Address:', '').replaceAll('URI:', ''),
    serial: serialNumber,
    notAfter: new Date(validTo).toISOString(),
    daysLeft: Math.floor((Date.parse(validTo) - nowMs) / DAY_MS),
  }));
}

function table(shown: readonly Shown[], dir: string): string {
  const rows = shown.map(({ file, subject, daysLeft, names }) => [
    file.slice(dir.length + 1),
    subject,
    daysLeft < 0 ? 'expired' : `${daysLeft} days`,
    names,
  ]);
  return columns([['file', 'subject', 'expires in', 'names'], ...rows]).join('\n');
}

/** `phxsql ca issue` */
export async function issueCertificates(flags: IssueOptions): Promise<void> {
  const { dir, cluster } = await clusterOf(flags);
  const { node, host, admin, out } = flags;
  if (
    out === undefined ||
    (node === undefined) === (admin === undefined) ||
    (node !== undefined && host === undefined)
  ) {
    throw new PhxError(
      'CONFIG_INVALID',
      'issue certificates: use --out DIR together with either --node ID --host HOST or --admin',
    );
  }
  const caDir = caDirOf(dir);
  const authority = await readAuthority(caDir);
  const now = systemClock.wall();
  const target = resolve(out);
  mkdirSync(target, { recursive: true, mode: 0o700 });
  writeAtomically(caFileOf(target), readFileSync(caFileOf(caDir), 'utf8'), 'durable');
  const files: string[] = [caFileOf(target)];
  const issue = async (file: string, request: Parameters<typeof issueInto>[2]): Promise<void> => {
    await issueInto(authority, file, request, now);
    files.push(file);
  };
  if (node === undefined || host === undefined) await issue(adminFileOf(target), adminRequest(cluster.name));
  else {
    const hosts = [host, ...cluster.nodes.map((known) => known.host)];
    await issue(nodeFileOf(target), nodeRequest(cluster.name, node, host));
    await issue(mysqlCertificateOf(target), mysqlRequest(node, hosts, knownServiceNames(caDir)));
  }
  await report(flags.json, { written: files }, `wrote ${files.join(', ')}`);
}

/** `phxsql ca rotate` */
export async function rotateCertificates(flags: RotateOptions): Promise<void> {
  const { dir, cluster } = await clusterOf(flags);
  const now = systemClock.wall();
  const copied = existsSync(join(caDirOf(dir), 'secret'));
  const copy = (): readonly string[] =>
    copied ? cluster.nodes.flatMap(({ id }) => copyShared(caDirOf(dir), nodeDirOf(dir, id))) : [];
  if (copied) {
    warnIfGiven(['--timeout'], 'on a cluster on several hosts');
    if (flags.finish) warnIfGiven(['--authority'], 'with --finish');
    if (flags.finish) finishAuthority(dir, cluster);
    else if (flags.authority) await beginAuthority(dir, cluster, now);
    const written = flags.finish || flags.authority ? copy() : await renew(dir, cluster, now);
    await report(flags.json, { written }, written.map((file) => `wrote ${file}`).join('\n'));
    for (const { id, host } of cluster.nodes) say(`Copy ${join(nodeDirOf(dir, id), '*.pem')} to ${host}.`);
    say(`${COPY_ADVICE} \`phxsql status\` warns if a node cannot use one.`);
    warnIfAuthorityExpires(dir, now);
    return;
  }
  warnIfGiven(['--finish'], 'on a cluster on one machine');
  const end = systemClock.now() + flags.timeout * 1000;
  if (flags.authority) {
    await beginAuthority(dir, cluster, now);
    await waitUntilUsed(dir, cluster, end, 'trust the new authority');
  }
  const written = await renew(dir, cluster, now);
  await waitUntilUsed(dir, cluster, end, 'use their new certificates');
  if (flags.authority) {
    finishAuthority(dir, cluster);
    await waitUntilUsed(dir, cluster, end, 'trust the new authority only');
  }
  await report(flags.json, { written }, `issued ${written.length} certificates`);
  warnIfAuthorityExpires(dir, now);
}

function warnIfAuthorityExpires(dir: string, nowMs: number): void {
  const days = daysWithAuthority(dir, nowMs);
  if (days === null) return;
  const end = days < 0 ? 'has expired' : `expires in ${days} days`;
  say(
    `The certificate authority ${end}, and its certificates with it. Replace it with \`phxsql ca rotate --authority\`.`,
  );
}

/** Waits until every node reports that it uses the certificates in its directory. Throws TIMEOUT. */
async function waitUntilUsed(dir: string, cluster: Cluster, end: number, what: string): Promise<void> {
  if (managerOf(dir) === null) {
    say(`The cluster is not running. Its nodes will ${what} when they start.`);
    return;
  }
  const trusts = certificatesIn(readFileSync(caFileOf(caDirOf(dir)), 'utf8')).map(({ serialNumber }) => serialNumber);
  for (;;) {
    // Each poll opens new connections, so that they use the current certificates.
    await using client = clientOf(statusSourceOf(dir, cluster));
    const { replies } = await client.ask();
    const behind = cluster.nodes.filter(({ id }) => {
      const reply = replies.get(id);
      if (reply === undefined || 'error' in reply) return true;
      const certificates = reply.status.certificates ?? [];
      return certificates.length === 0 || !certificates.every((each) => isCurrent(each, nodeDirOf(dir, id), trusts));
    });
    if (behind.length === 0) {
      say(`All nodes ${what}.`);
      return;
    }
    if (systemClock.now() >= end) {
      const nodes = nodeList(behind.map(({ id }) => id));
      throw new PhxError('TIMEOUT', `rotate certificates: ${nodes} did not ${what} in time`, {
        hint: 'The files are in place. Check with `phxsql status` that all nodes run, then repeat this command.',
      });
    }
    await delay(systemClock, POLL_MS);
  }
}

function isCurrent(
  { use, serial, trusts, problem }: CertificateStatus,
  nodeDir: string,
  wanted: readonly string[],
): boolean {
  const file = use === 'node' ? nodeFileOf(nodeDir) : mysqlCertificateOf(nodeDir);
  const [own] = certificatesIn(readFileSync(file, 'utf8'));
  return problem === '' && own?.serialNumber === serial && trusts.join() === wanted.join();
}

async function clusterOf({ dir: where }: CaOptions): Promise<Readonly<{ dir: string; cluster: Cluster }>> {
  const dir = absoluteDir(where);
  const cluster = readCluster(dir);
  if (cluster === null) {
    throw new PhxError('DIR_FOREIGN', `Cannot find a cluster: there is none in ${dir}`, {
      hint: 'Run this on the machine that created the cluster, and name the output of `phxsql init --hosts` with --dir, such as --dir ./prod.',
    });
  }
  await readAuthority(caDirOf(dir)); // This throws with a hint if there is no authority.
  return { dir, cluster };
}
