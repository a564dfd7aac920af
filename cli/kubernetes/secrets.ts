/**
 * Creates the Secrets of a release that are missing, and renews its certificates. A job does this and not a template,
 * because a template would make new passwords each time it is rendered without access to the cluster.
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PhxError } from '../../base/errors.ts';
import { parsePassword } from '../../base/text/secret-text.ts';
import { createAuthority, loadAuthority, type PemPair } from '../../config/pki/authority.ts';
import { adminRequest, mysqlRequest, nodeRequest, provideCertificate } from '../../config/pki/certificates.ts';
import { newPassword, parseSecret } from '../../config/secret-file.ts';
import { POD_NODES_MAX } from '../../observe/status/size-status.ts';
import { say } from '../output.ts';
import type { Data, Kubernetes } from './api.ts';
import { addressOf, idsUpTo, type Release, type Request, serviceNames } from './release.ts';

/** @throws PhxError CONFIG_INVALID if the Secret or the key is missing */
export async function readKey(api: Kubernetes, name: string, key: string): Promise<string> {
  const text = (await api.read('secrets', name))?.[key];
  if (text !== undefined) return text;
  throw new PhxError('CONFIG_INVALID', `There is no Secret ${name} with the key "${key}".`, {
    hint: 'Create it, or put it back if it was deleted.',
  });
}

/** New Secrets would not fit the data of a cluster that exists. @throws PhxError CONFIG_INVALID if one is missing */
export async function requireSecrets(api: Kubernetes, { name }: Release, request: Request, state: Data): Promise<void> {
  const { secrets, user } = request;
  await readKey(api, secrets.cluster.name, 'secret');
  await readKey(api, secrets.root.name, 'password');
  await readKey(api, `${name}-ca`, 'tls.key');
  if (user !== '' && state['account']?.endsWith(`/${user}`)) await readKey(api, secrets.user.name, 'password');
}

/** Protects the Secrets that an older chart has created from pruning. */
export async function protectSecrets(api: Kubernetes, { name }: Release, { secrets }: Request): Promise<void> {
  const generated = Object.values(secrets).flatMap((secret) => (secret.generate ? secret.name : []));
  for (const secret of [...generated, `${name}-ca`, `${name}-tls`]) {
    if ((await api.read('secrets', secret)) !== null) await api.update('secrets', secret, {});
  }
}

/** `isNew` is false once a cluster has data. Its secret and root's password are then part of that data. */
export async function providePasswords(api: Kubernetes, { secrets, user }: Request, isNew: boolean): Promise<void> {
  const provide = async ({ name, generate }: Request['secrets']['root'], key: string, fresh: string | null) => {
    if (generate && fresh !== null && (await api.read('secrets', name)) === null) {
      await api.create('secrets', name, { [key]: fresh });
      say(`Created the Secret ${name}.`);
    }
    return [await readKey(api, name, key), `the Secret ${name}`] as const;
  };
  parseSecret(...(await provide(secrets.cluster, 'secret', isNew ? randomBytes(32).toString('hex') : null)));
  parsePassword(...(await provide(secrets.root, 'password', isNew ? newPassword() : null)));
  if (user !== '') parsePassword(...(await provide(secrets.user, 'password', newPassword())));
}

/**
 * NAME-ca holds the authority's key, and no pod mounts it. NAME-tls holds the certificates of all five possible nodes.
 * Those that are missing, lack a name or expire soon are issued anew.
 */
export async function provideCertificates(
  api: Kubernetes,
  release: Release,
  extraNames: readonly string[],
  nowMs: number,
): Promise<void> {
  const { name } = release;
  const before = await api.read('secrets', `${name}-tls`);
  const pair = await provideAuthorityPair(api, name, before === null, nowMs);
  const authority = await loadAuthority(pair, `the Secret ${name}-ca`);
  const nodes = idsUpTo(POD_NODES_MAX).map((node) => addressOf(release, node));
  const hosts = nodes.map(({ host }) => host);
  const requests = {
    'admin.pem': adminRequest(name),
    'mysql.pem': { ...mysqlRequest(0, hosts, [...serviceNames(release), ...extraNames]), commonName: 'phxsql mysql' },
    ...Object.fromEntries(nodes.map(({ id, host }) => [`node-${id}.pem`, nodeRequest(name, id, host)])),
  };
  const issued: Record<string, string> = {};
  const dir = mkdtempSync(join(tmpdir(), 'phxsql-certificates-'));
  try {
    for (const [key, request] of Object.entries(requests)) {
      const file = join(dir, key);
      writeFileSync(file, before?.[key] ?? '', { mode: 0o600 });
      if (await provideCertificate(authority, file, request, nowMs)) issued[key] = readFileSync(file, 'utf8');
    }
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  if (Object.keys(issued).length === 0) return;
  const data: Data = { 'ca.crt': pair.certificate, ...issued };
  await (before === null ? api.create('secrets', `${name}-tls`, data) : api.update('secrets', `${name}-tls`, data));
  say(`Issued ${Object.keys(issued).join(', ')} in the Secret ${name}-tls.`);
}

/** Pods see a changed Secret at different times, so a new authority for a running cluster would split it. */
async function provideAuthorityPair(api: Kubernetes, name: string, isNew: boolean, nowMs: number): Promise<PemPair> {
  const secret = `${name}-ca`;
  if (isNew && (await api.read('secrets', secret)) === null) {
    const { certificate, key } = await createAuthority(name, nowMs);
    await api.create('secrets', secret, { 'tls.crt': certificate, 'tls.key': key });
  }
  return { certificate: await readKey(api, secret, 'tls.crt'), key: await readKey(api, secret, 'tls.key') };
}
