// Tests what the chart's jobs and pods make of a release: its Secrets, its state and its nodes' configuration.

import { X509Certificate } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { Data, Kubernetes } from '../../../../cli/kubernetes/api.ts';
import { type Part, podConfig } from '../../../../cli/kubernetes/pod-config.ts';
import { nodeOfPod, type Release, type Request } from '../../../../cli/kubernetes/release.ts';
import { provideCertificates, providePasswords, requireSecrets } from '../../../../cli/kubernetes/secrets.ts';
import { markVolumes, nextState } from '../../../../cli/kubernetes/state.ts';
import { parseNodeConfig } from '../../../../config/config.ts';
import { DAY_MS } from '../../../../config/pki/authority.ts';
import { hostMemoryBytes } from '../../../../config/server-schema.ts';

const RELEASE: Release = {
  ...{ name: 'db', namespace: 'shop', domain: 'cluster.local' },
  ...{ tlsSecret: '', hasBackupKey: false, settings: {} },
};
const generated = (name: string) => ({ name, generate: true });
const REQUEST: Request = {
  ...{ size: 3, database: '', user: '', extraNames: [] },
  restore: { from: '', toTime: '', toGtid: '', beforeGtid: '' },
  secrets: { cluster: generated('db-cluster'), root: generated('db-root'), user: generated('db-user') },
};
const restoring = (from: string): Request => ({ ...REQUEST, restore: { ...REQUEST.restore, from } });

function fakeApi(objects: Record<string, Data>, hasVolumes = true): Kubernetes {
  const used = new Set<number>();
  return {
    read: async (_, name) => objects[name] ?? null,
    create: async (_, name, data) => {
      expect(objects).not.toHaveProperty([name]);
      objects[name] = data;
    },
    update: async (_, name, data) => {
      objects[name] = { ...objects[name], ...data };
    },
    statefulSet: async () => ({ replicas: 3, readyReplicas: 0, annotations: {} }),
    tryStatefulSet: async () => {},
    volume: async (node) => (used.has(node) ? 'used' : hasVolumes ? 'unmarked' : 'none'),
    markVolumeUsed: async (node) => void used.add(node),
  };
}

describe('the Secrets', () => {
  const provide = async (objects: Record<string, Data>, nowMs = Date.now()): Promise<Record<string, Data>> => {
    await providePasswords(fakeApi(objects), REQUEST, true);
    await provideCertificates(fakeApi(objects), RELEASE, [], nowMs);
    return structuredClone(objects);
  };

  it('are made once, and only the certificates are renewed before they expire', async () => {
    const objects = {};
    const first = await provide(objects);
    expect(Object.keys(first)).toEqual(['db-cluster', 'db-root', 'db-ca', 'db-tls']);
    expect(await provide(objects)).toEqual(first);
    const later = await provide(objects, Date.now() + 700 * DAY_MS);
    expect({ ...later, 'db-tls': null }).toEqual({ ...first, 'db-tls': null });
    expect(later['db-tls']?.['node-5.pem']).not.toBe(first['db-tls']?.['node-5.pem']);
    expect(later['db-tls']?.['ca.crt']).toBe(first['db-tls']?.['ca.crt']);
  });

  it.each(['db-cluster', 'db-root', 'db-ca', 'db-user'])('must include %s once the cluster exists', async (name) => {
    const objects: Record<string, Data> = { ...(await provide({})), 'db-user': { password: 'x' } };
    const check = () => requireSecrets(fakeApi(objects), RELEASE, { ...REQUEST, user: 'app' }, { account: 'shop/app' });
    await check();
    delete objects[name];
    await expect(check()).rejects.toThrow(`There is no Secret ${name}`);
  });

  it('let a client in any namespace verify every Service', async () => {
    const pem = (await provide({}))['db-tls']?.['mysql.pem'] ?? '';
    const certificate = new X509Certificate(pem.slice(pem.indexOf('-----BEGIN CERTIFICATE')));
    for (const name of ['db-rw', 'db-ro.shop', 'db-split.shop.svc', 'db-rw.shop.svc.cluster.local'])
      expect(certificate.checkHost(name)).toBe(name);
  });

  it('are not made anew for a cluster that has data, nor in place of one that the user has named', async () => {
    await expect(providePasswords(fakeApi({}), REQUEST, false)).rejects.toThrow('There is no Secret db-cluster');
    const request = { ...REQUEST, secrets: { ...REQUEST.secrets, root: { name: 'mine', generate: false } } };
    await expect(providePasswords(fakeApi({}), request, true)).rejects.toThrow('There is no Secret mine');
    const { 'db-ca': _, ...withoutAuthority } = await provide({});
    await expect(provide(withoutAuthority)).rejects.toThrow('There is no Secret db-ca');
  });
});

describe('the state of a release', () => {
  const next = (state: Data, request: Request, hasVolumes = true): Promise<Data> =>
    nextState(fakeApi({ 'db-state': state }, hasVolumes), RELEASE, request);
  const first = (request: Request): Promise<Data> => nextState(fakeApi({}), RELEASE, request);

  it('allows one creation, and none after the cluster has had a master', async () => {
    expect(await first(REQUEST)).toMatchObject({ creates: 'empty' });
    const asked = await first(restoring('s3://b/old'));
    expect(asked).toMatchObject({ creates: 'restored' });
    const done = { ...asked, creates: '' };
    expect(await next(done, restoring('s3://b/old'))).toEqual(done);
    expect(await next(done, REQUEST)).toEqual(done);
    await expect(next(done, restoring('s3://b/old'), false)).rejects.toThrow('its volumes are gone');
  });

  it('allows no creation after it was deleted, if the volumes are marked or pods are ready', async () => {
    const marked = fakeApi({});
    await markVolumes(marked);
    const serving = { ...fakeApi({}), statefulSet: async () => ({ replicas: 3, readyReplicas: 2, annotations: {} }) };
    for (const api of [marked, serving]) {
      expect(await nextState(api, RELEASE, REQUEST)).toMatchObject({ creates: '' });
      await expect(nextState(api, RELEASE, restoring('s3://b/old'))).rejects.toThrow('have data already');
    }
  });

  it('lets a failed restore be corrected, but refuses a restore into a cluster that exists', async () => {
    const corrected = await next(await first(restoring('s3://b/odl')), restoring('s3://b/old'));
    expect(corrected).toEqual(await first(restoring('s3://b/old')));
    for (const creates of ['empty', ''])
      await expect(next({ ...(await first(REQUEST)), creates }, restoring('s3://b/old'))).rejects.toThrow(
        'was created as an empty one',
      );
  });
});

describe("a pod's configuration", () => {
  const configOf = (node: number, part: Part, settings: Release['settings'] = {}) => {
    const text = podConfig({ ...RELEASE, settings }, node, part);
    return parseNodeConfig(text, '/etc/phxsql/node.toml', { secret: () => 'x'.repeat(32), readFile: () => '' });
  };

  it('takes the id from the name of the pod', () => {
    expect(nodeOfPod(RELEASE, 'db-4')).toBe(5);
    expect(() => nodeOfPod(RELEASE, 'db-5')).toThrow('db-5 is not one of the 5 pods');
    const { self, nodes, join, split } = configOf(5, 'member');
    expect(self.host).toBe('db-4.db-nodes.shop.svc.cluster.local');
    expect(nodes.map(({ id }) => id)).toEqual([1, 2, 3, 5]);
    expect(join).toEqual({ kind: 'voter', election: 'neutral' });
    expect(split.consistency).toBe('global');
    expect(configOf(1, 'founder').join).toBeNull();
  });

  it("sizes MySQL for the container's memory, unless the user names a size", () => {
    expect(configOf(1, 'member').memoryBytes).toBe(hostMemoryBytes());
    expect(configOf(1, 'member', { server: { memory: '2G' } }).memoryBytes).toBe(2 * 2 ** 30);
  });
});
