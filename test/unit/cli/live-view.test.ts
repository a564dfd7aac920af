import { Writable } from 'node:stream';
import { stripVTControlCharacters } from 'node:util';
import { expect, it } from 'vitest';
import { nodeId } from '../../../base/brands.ts';
import { LiveView } from '../../../cli/live-view.ts';
import { paintFor } from '../../../cli/output.ts';
import type { ClusterStatus } from '../../../observe/status/status.ts';
import { mergeStatus } from '../../../observe/status/status.ts';
import { nodes } from '../proxy/fakes.ts';

/** A stream to a terminal, or to a file. */
function stream(terminal: Readonly<{ columns: number; rows: number }> | null) {
  let text = '';
  const sink = new Writable({
    write(piece: Buffer, _encoding, done) {
      text += piece.toString();
      done();
    },
  });
  const out = Object.assign(sink, { isTTY: terminal !== null, getColorDepth: () => 24, ...terminal });
  const taken = (): string => {
    const all = text;
    text = '';
    return all;
  };
  return { out: out as unknown as NodeJS.WriteStream, taken };
}

const down = (): ClusterStatus =>
  mergeStatus(
    { cluster: 'c', nodes: nodes(5) },
    new Map(nodes(5).map(({ id }) => [nodeId(id), { error: 'silent' }])),
    new Map(),
  );

it('redraws in place on a terminal, and never prints more than fits', () => {
  const { out, taken } = stream({ columns: 40, rows: 6 });
  const view = new LiveView(out);
  view.show(down());
  const first = taken().split('\n');
  expect(first).toHaveLength(6); // five lines and the cursor's
  expect(first[0]).toMatch(/Writes are stopped/);
  expect(Math.max(...first.map((line) => stripVTControlCharacters(line).length))).toBeLessThanOrEqual(40);
  view.show(down());
  expect(taken().startsWith('\x1b[5A\x1b[0J')).toBe(true);
});

it('prints one line for each change to a file or a pipe, without colours', () => {
  const { out, taken } = stream(null);
  const view = new LiveView(out);
  view.show(down());
  view.show(down());
  const said = taken();
  expect(said.match(/no master/g)).toHaveLength(1);
  expect(said).not.toContain('\x1b');
  expect(paintFor(out)('red', 'x')).toBe('x');
});
