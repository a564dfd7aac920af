import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { hasNetem } from '../../chaos/docker/netem.ts';
import { ContainerNetwork, nsenter, type Place } from '../../chaos/docker/network.ts';
import { canRun } from '../../support/tier.ts';

const PEER_PORT = 17_000;
const OTHER_PORT = 17_001;
const DELAY_MS = 400;

/** Creates an empty network namespace. */
async function host(node: number): Promise<Place & { pid: number }> {
  const child = spawn('unshare', ['--net', 'sh', '-c', 'echo && exec sleep 600']);
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  return { node, ip: `192.0.2.${node}`, pid: child.pid! };
}

it.runIf(canRun(hasNetem() ? null : 'it needs root and netem'))(
  'netem delays the traffic between peers in both directions, and nothing else (root, sch_netem)',
  async () => {
    const [a, b] = [await host(1), await host(2)];
    await nsenter(a.pid, 'sh', '-c', `ip link add eth0 type veth peer name eth0 netns ${b.pid}`);
    for (const { pid, ip } of [a, b])
      await nsenter(pid, 'sh', '-c', `ip addr add ${ip}/24 dev eth0 && ip link set eth0 up`);
    /** Measures the best of three connection attempts. Nothing listens, so the refusal serves as the response. */
    const roundTripMs = async (port: number): Promise<number> => {
      const script = `TIMEFORMAT=%R; for _ in 1 2 3; do time { : </dev/tcp/${b.ip}/${port}; } 2>/dev/null; done 2>&1; true`;
      const seconds = await nsenter(a.pid, 'env', 'LC_ALL=C', 'bash', '-c', script);
      return 1000 * Math.min(...seconds.split('\n').map(Number));
    };
    await using network = new ContainerNetwork('127.0.0.1', PEER_PORT, async () => [a, b]);

    await network.slow(1, DELAY_MS);
    expect(await roundTripMs(PEER_PORT)).toBeGreaterThanOrEqual(2 * DELAY_MS);
    expect(await roundTripMs(OTHER_PORT)).toBeLessThan(DELAY_MS);

    await network.slow(2, DELAY_MS);
    await network.slow(1, 0);
    expect(await roundTripMs(PEER_PORT)).toBeGreaterThanOrEqual(2 * DELAY_MS);

    await network.heal();
    expect(await roundTripMs(PEER_PORT)).toBeLessThan(DELAY_MS);
  },
);
