import { afterEach, expect, it, vi } from 'vitest';
import { promote } from '../../../../cli/commands/standby/promote.ts';
import { SideProof } from '../../../../cli/commands/standby/side-proof.ts';
import { Interrupted } from '../../../../cli/interruption.ts';
import { mergeUpstreams } from '../../../../migrate/source/source-upstream.ts';
import { SourceWatch } from '../../../../migrate/source/source-watch.ts';
import { GtidSet } from '../../../../mysql/gtid/gtid-set.ts';
import { encodeSource, sourceIn } from '../../../../mysqld/standby-source.ts';
import { fakeCluster } from '../../../support/fakes/fake-cluster.ts';
import { master, up } from '../../../support/fakes/status-replies.ts';

const GTIDS = '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9';
const SOURCE = encodeSource({
  kind: 'mysql',
  addresses: [{ host: '127.0.0.1', port: 1 }],
  user: 'u',
  sealedPassword: 'p',
  sslMode: 'DISABLED',
  sslCa: '',
  promoting: false,
});

afterEach(() => void vi.restoreAllMocks());

/** A standby that has caught up, and its source. Every poll and every call is a step. */
class Site {
  source = SOURCE;
  isReadOnly = false;

  /** Interrupts the command in step `at`, and returns false if it has no such step. */
  async promote(at = Infinity): Promise<boolean> {
    const abort = new AbortController();
    let steps = 0;
    const step = (): void => {
      steps += 1;
      if (steps === at) abort.abort(new Interrupted());
    };
    let hasStopped = false;
    vi.spyOn(SourceWatch, 'open').mockResolvedValue({
      position: async () => {
        step();
        const { isReadOnly } = this;
        const upstream = mergeUpstreams([]);
        return { executed: GtidSet.parse(GTIDS), isReadOnly, isFinal: isReadOnly, pending: GtidSet.EMPTY, upstream };
      },
      stopWrites: async () => {
        step();
        [hasStopped, this.isReadOnly] = [true, true];
      },
      stayReadOnly: async () => [],
      resumeWrites: async () => {
        if (hasStopped) this.isReadOnly = false;
        return hasStopped;
      },
      [Symbol.dispose]: () => {},
    } as unknown as SourceWatch);
    const prove = async () => step();
    vi.spyOn(SideProof, 'make').mockResolvedValue({ renew: prove, finish: prove, [Symbol.dispose]: () => {} } as never);
    const replies = () => {
      step();
      return [master({ source: this.source, gtidSet: GTIDS }), up(2), up(3)];
    };
    const changeSource = async ({ to }: { to: string }) => {
      step();
      // The master finishes a promotion by itself.
      this.source = sourceIn({ source: to })?.promoting ? '' : to;
      return { accepted: true } as never;
    };
    const setOperation = async () => ({ result: 'done' }) as never;
    const cluster = fakeCluster(replies, () => ({ changeSource, setOperation }), abort.signal);
    await promote(cluster, { dir: '.', timeout: 30, stopSourceWrites: true }).catch((error: unknown) => {
      if (!(error instanceof Interrupted)) throw error;
    });
    return abort.signal.aborted;
  }
}

it('leaves exactly one side taking writes, at whichever step it is interrupted', async () => {
  const write = (_text: string, written?: () => void): void => written?.();
  for (const stream of [process.stdout, process.stderr]) vi.spyOn(stream, 'write').mockImplementation(write as never);
  const seen = new Set<boolean>();
  for (let at = 1; ; at += 1) {
    const site = new Site();
    if (!(await site.promote(at))) break;
    const isPromoted = site.source === '';
    seen.add(isPromoted);
    expect(site.isReadOnly, `after step ${at}`).toBe(isPromoted);
    if (!isPromoted) await site.promote();
    expect(site).toEqual({ source: '', isReadOnly: true });
  }
  expect([...seen]).toEqual([false, true]);
});
