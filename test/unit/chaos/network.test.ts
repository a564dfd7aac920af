import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterEach, describe, expect, it } from 'vitest';
import { ContainerNetwork, type Inside } from '../../chaos/docker/network.ts';
import { eventually } from '../../support/wait.ts';

const processes: ChildProcess[] = [];
const container = (): ChildProcess => {
  const child = spawn('sleep', ['600'], { stdio: 'ignore' });
  processes.push(child);
  return child;
};
afterEach(() => {
  for (const child of processes.splice(0)) child.kill('SIGKILL');
});

describe('a partition of containers', () => {
  it('is restored when a container restarts during it', async () => {
    const nodes = [container(), container()];
    /** The blocked addresses, by the pid that owns the namespace. */
    const dropped = new Map<number, string[]>();
    const inside: Inside = async (pid, ...argv) => {
      const rules = argv.join('\n').matchAll(/^-A \w+ -d (\S+) -j DROP$/gm);
      dropped.set(
        pid,
        [...rules].map(([, ip]) => ip!),
      );
      return '';
    };
    let looks = 0;
    const places = async () => {
      looks += 1;
      return nodes.map(({ pid, signalCode }, i) => {
        return { node: i + 1, ip: `10.0.0.${i + 1}`, pid: signalCode === null ? pid! : null };
      });
    };
    const rulesOf = (node: number) => dropped.get(nodes[node - 1]!.pid!);
    await using network = new ContainerNetwork('10.0.0.254', 17_000, places, inside);
    await network.cut([
      [1, 2],
      [2, 1],
    ]);
    expect([rulesOf(1), rulesOf(2)]).toEqual([['10.0.0.2'], ['10.0.0.1']]);

    nodes[1]!.kill('SIGKILL');
    await once(nodes[1]!, 'exit');
    const before = looks;
    await eventually('it is missed', () => looks > before + 1);
    nodes[1] = container();
    await eventually('the new one has its rules', () => rulesOf(2)?.length === 1);
    expect([rulesOf(1), rulesOf(2)]).toEqual([['10.0.0.2'], ['10.0.0.1']]);

    await network.cut([]);
    expect([rulesOf(1), rulesOf(2)]).toEqual([[], []]);
  });
});

describe('a partition that ends', () => {
  it('does so though one of the nodes just died, and Docker has not noticed', async () => {
    const nodes = [container(), container()];
    const inside: Inside = async (pid) => {
      if (pid === nodes[1]!.pid && nodes[1]!.signalCode !== null) throw new Error(`cannot open /proc/${pid}/ns/net`);
      return '';
    };
    const places = async () => nodes.map(({ pid }, i) => ({ node: i + 1, ip: `10.0.0.${i + 1}`, pid: pid! }));
    await using network = new ContainerNetwork('10.0.0.254', 17_000, places, inside);
    await network.cut([[1, 2]]);
    nodes[1]!.kill('SIGKILL');
    await once(nodes[1]!, 'exit');
    await network.cut([]);
  });

  it('reports it if the rules could not be removed from a running container', async () => {
    const node = container();
    const inside: Inside = async () => Promise.reject(new Error('no iptables'));
    const places = async () => [{ node: 1, ip: '10.0.0.1', pid: node.pid! }];
    await using network = new ContainerNetwork('10.0.0.254', 17_000, places, inside);
    await expect(network.cut([])).rejects.toThrow('no iptables');
  });
});

describe('slow links of containers without netem', () => {
  it('reset the connections that bypass the proxy for as long as they last', async () => {
    const places = [container(), container()].map(({ pid }, i) => ({ node: i + 1, ip: `10.0.0.${i + 1}`, pid: pid! }));
    const resets = new Map<number, readonly string[]>();
    const inside: Inside = async (pid, ...argv) => {
      resets.set(pid, argv.join('\n').match(/\S+ --\wport(?= 17000 -j REJECT)/g) ?? []);
      return '';
    };
    await using network = new ContainerNetwork('127.0.0.1', 17_000, async () => places, inside, false);
    await network.slow(1, 5);
    expect([...resets.values()]).toEqual([
      ['10.0.0.2 --dport', '10.0.0.2 --sport'],
      ['10.0.0.1 --dport', '10.0.0.1 --sport'],
    ]);
    await network.slow(1, 0);
    expect([...resets.values()]).toEqual([[], []]);
  });

  it('end independently when two nodes have them at once', async () => {
    const nodes = [container(), container(), container()];
    /** The number of links that are redirected to a proxy, by pid. */
    const detours = new Map<number, number>();
    const inside: Inside = async (pid, ...argv) => {
      if (argv[0] === 'sh') detours.set(pid, [...argv.join('\n').matchAll(/ -j DNAT /g)].length);
      return '';
    };
    const places = async () => nodes.map(({ pid }, i) => ({ node: i + 1, ip: `10.0.0.${i + 1}`, pid: pid! }));
    const detoursOf = () => nodes.map(({ pid }) => detours.get(pid!));
    await using network = new ContainerNetwork('127.0.0.1', 17_000, places, inside, false);
    await network.slow(1, 5);
    expect(detoursOf()).toEqual([2, 1, 1]);
    await network.slow(2, 5);
    expect(detoursOf()).toEqual([2, 2, 2]);
    await network.slow(1, 0);
    expect(detoursOf()).toEqual([1, 2, 1]);
    await network.slow(3, 0);
    expect(detoursOf()).toEqual([1, 2, 1]);
    await network.heal();
    expect(detoursOf()).toEqual([0, 0, 0]);
  });
});
