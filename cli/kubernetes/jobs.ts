/**
 * The jobs of the Helm chart. Each is safe to repeat.
 *
 *   prepare   Before Helm changes anything: runs the checks, makes the Secrets, and removes voters whose pods will go.
 *   finish    Afterwards: records that the cluster exists, gives new pods their votes, and creates the first account.
 *   renew     Once a week: renews the certificates that expire soon.
 *
 * With `helm template | kubectl apply`, prepare and finish run side by side, and after the pods have changed.
 */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { delay } from '../../base/async.ts';
import { PhxError, reasonOf } from '../../base/errors.ts';
import { systemClock } from '../../base/system/system-clock.ts';
import { parsePassword } from '../../base/text/secret-text.ts';
import type { TlsFiles } from '../../base/topology.ts';
import { parseSecret } from '../../config/secret-file.ts';
import type { StatusSource } from '../../observe/status/status-collector.ts';
import { ClusterClient, clientOf } from '../cluster-client.ts';
import { RemoteMembers } from '../commands/member/access.ts';
import type { ReachOptions } from '../commands/member/reach.ts';
import { say } from '../output.ts';
import { type Kubernetes, kubernetesOf } from './api.ts';
import { checkHealth, checkStatefulSet, checkValues, isApplied } from './checks.ts';
import { createAccount } from './first-account.ts';
import { addressOf, FOUNDERS, idsUpTo, type Release, type Request, readRequest } from './release.ts';
import { grow, shrink, storeSize } from './resize.ts';
import { protectSecrets, provideCertificates, providePasswords, readKey, requireSecrets } from './secrets.ts';
import { markVolumes, nextState, stateName } from './state.ts';

const SHRINK_MS_MAX = 180_000;
const STORE_MS_MAX = 10_000;
/** A restore or the clone for a new node may take hours. Helm's own --timeout decides how long anybody waits. */
const FINISH_MS_MAX = 86_400_000;

type Job = Readonly<{ api: Kubernetes; release: Release; request: Request }>;

export function runJob(task: 'prepare' | 'finish' | 'renew', release: Release): Promise<void> {
  const job = { api: kubernetesOf(release), release, request: readRequest(process.env) };
  if (task === 'renew') return provideCertificates(job.api, release, job.request.extraNames, systemClock.wall());
  return task === 'prepare' ? prepare(job) : finish(job);
}

async function prepare(job: Job): Promise<void> {
  const { api, release, request } = job;
  const state = await nextState(api, release, request);
  const isNew = state['creates'] !== '';
  const running = await api.statefulSet();
  await checkValues(release, request, isNew);
  if (!isNew && !request.skipChecks) await requireSecrets(api, release, request, state);
  if (running !== null && !isApplied(running, request) && !request.skipChecks) {
    await checkStatefulSet(api, request);
    if (!isNew)
      await checkHealth(Math.min(running.replicas, request.size), optionsOf(await sourceOf(job), STORE_MS_MAX));
  }

  await providePasswords(api, request, isNew);
  await provideCertificates(api, release, request.extraNames, systemClock.wall());
  await protectSecrets(api, release, request);
  // The state comes last, because the pods and the other job wait for it.
  const name = stateName(release);
  const before = await api.read('configmaps', name);
  if (before === null) await api.create('configmaps', name, state);
  else if (before['creates'] !== '' && before['restore'] !== state['restore'])
    await api.update('configmaps', name, state);
  if (running === null || (isNew && running.replicas <= request.size)) return;
  const source = await sourceOf(job);
  if (running.replicas > request.size) return shrink(request.size, optionsOf(source, SHRINK_MS_MAX));
  // A pod with the volume of a removed node gets ready only if the log wants it. But an upgrade may also be meant to
  // mend a cluster that is down, so a failure must not stop it.
  await storeSize(request.size, optionsOf(source, STORE_MS_MAX)).catch((error: unknown) =>
    say(`The size will be stored after the upgrade, because that is not possible now: ${reasonOf(error)}`),
  );
}

async function finish(job: Job): Promise<void> {
  const { api, release, request } = job;
  const { size, database, user, secrets } = request;
  const name = stateName(release);
  const state = await until(`the ConfigMap ${name}`, () => api.read('configmaps', name));
  const source = await sourceOf(job);
  const cluster = clientOf(source);
  const master = (): Promise<number> => until('a master', async () => (await cluster.status()).master);
  await master();
  await api.update('configmaps', name, { creates: '' });
  await markVolumes(api);
  const replicas = (await api.statefulSet())?.replicas ?? 0;
  if (replicas !== size) {
    throw new PhxError('MEMBER_REFUSED', `The StatefulSet has ${replicas} replicas and not ${size}, so this job ends.`);
  }
  const options = optionsOf(source, FINISH_MS_MAX);
  await shrink(size, options);
  await grow(size, options);
  const account = `${database}/${user}`;
  if (account !== (state['account'] ?? '/')) {
    const passwordIn = async (secret: string): Promise<string> =>
      parsePassword(await readKey(api, secret, 'password'), `the Secret ${secret}`);
    const password = user === '' ? '' : await passwordIn(secrets.user.name);
    const own = source.security.tls as TlsFiles;
    const tls = release.tlsSecret === '' ? own : { ...own, mysqlCa: await fileOf(api, release.tlsSecret, 'ca.crt') };
    const root = await passwordIn(secrets.root.name);
    await createAccount(addressOf(release, await master()), tls, root, { database, user, password });
    await api.update('configmaps', name, { account });
  }
  say(`The cluster ${release.name} has ${size} voters.`);
}

async function until<T>(what: string, look: () => Promise<T | null>): Promise<T> {
  const end = systemClock.now() + FINISH_MS_MAX;
  for (let isFirst = true; systemClock.now() < end; isFirst = false) {
    const found = await look();
    if (found !== null) return found;
    if (isFirst) say(`Waiting for ${what}.`);
    await delay(systemClock, 1000);
  }
  throw new PhxError('TIMEOUT', `This job has waited a day for ${what}.`);
}

/** The job calls the nodes as an administrator. */
async function sourceOf({ api, release, request }: Job): Promise<StatusSource> {
  const { name: cluster } = release;
  const secret = request.secrets.cluster.name;
  const ca = await fileOf(api, `${cluster}-tls`, 'ca.crt');
  const admin = await fileOf(api, `${cluster}-tls`, 'admin.pem');
  const tls = { cluster, ca, cert: admin, key: admin, mysql: null, mysqlCa: ca };
  const security = { ...parseSecret(await readKey(api, secret, 'secret'), `the Secret ${secret}`), tls };
  return { cluster, nodes: idsUpTo(FOUNDERS).map((node) => addressOf(release, node)), security, nodeDirs: new Map() };
}

/** The job's temporary directory is in memory, and ends with its pod. */
async function fileOf(api: Kubernetes, secret: string, key: string): Promise<string> {
  const file = join(mkdtempSync(join(tmpdir(), 'phxsql-')), key);
  writeFileSync(file, await readKey(api, secret, key), { mode: 0o600 });
  return file;
}

function optionsOf(source: StatusSource, ms: number): ReachOptions {
  const access = new RemoteMembers(new ClusterClient(() => source, systemClock));
  return { access, clock: systemClock, deadline: systemClock.now() + ms, say };
}
