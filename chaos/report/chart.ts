import type { TimelineSummary } from './timeline.ts';

/**
 * This file draws the timeline of a run as SVG. From top to bottom, it shows the operation rate, the latency, a band
 * that names the master, and the faults in lanes. Periods without an acknowledged write are shaded behind the graphs.
 */
const LEFT = 56;
const WIDTH = 1100;
const RATE_HEIGHT = 150;
const LATENCY_TOP = RATE_HEIGHT + 34;
const LATENCY_HEIGHT = 110;
const MASTER_TOP = LATENCY_TOP + LATENCY_HEIGHT + 24;
const MASTER_HEIGHT = 18;
const FAULT_TOP = MASTER_TOP + MASTER_HEIGHT + 18;
const LANE = 15;
/** The width of one letter in a fault's label. */
const LETTER = 5.2;
const COLOURS = 6;

const r = (n: number): string => n.toFixed(1);
const safe = (text: string): string => text.replace(/[&<>"']/g, (c) => `&#${c.charCodeAt(0)};`);

export function chart(timeline: TimelineSummary): string {
  const { durationMs, bucketMs, buckets, faults, masters, gaps } = timeline;
  const x = (ms: number): number => LEFT + (ms / durationMs) * WIDTH;
  // A fault also needs room in its lane for its label.
  const named = (kind: string): number => ((kind.length * LETTER + 6) / WIDTH) * durationMs;
  const lanes = laneOf(
    faults.map(({ kind, beginMs, endMs }) => ({ beginMs, endMs: Math.max(endMs, beginMs + named(kind)) })),
  );
  const height = FAULT_TOP + (Math.max(0, ...lanes) + 1) * LANE + 30;
  const most = Math.max(1, ...buckets.map(({ ok, fail, info }) => ok + fail + info));
  const slowest = Math.max(10, ...buckets.map(({ max }) => max ?? 0));
  const rateY = (n: number): number => 10 + RATE_HEIGHT * (1 - n / most);
  // The scale is logarithmic, so that both one millisecond and ten seconds are visible.
  const latencyY = (ms: number): number =>
    LATENCY_TOP + LATENCY_HEIGHT * (1 - Math.log10(Math.max(1, ms)) / Math.log10(slowest));
  const middle = (i: number): number => x((i + 0.5) * bucketMs);
  const line = (points: readonly (readonly [number, number] | null)[], colour: string, width = 1.5): string => {
    let path = '';
    let pen = false;
    for (const point of points) {
      if (point === null) pen = false;
      else {
        path += `${pen ? 'L' : 'M'}${r(point[0])} ${r(point[1])}`;
        pen = true;
      }
    }
    return `<path d="${path}" fill="none" stroke="${colour}" stroke-width="${width}"/>`;
  };
  const parts: string[] = [];
  for (const { fromMs, toMs } of gaps) {
    const title = `no write acknowledged for ${Math.round(toMs - fromMs)} ms`;
    parts.push(
      `<rect x="${r(x(fromMs))}" y="10" width="${r(Math.max(1, x(toMs) - x(fromMs)))}" height="${r(MASTER_TOP - 20)}" fill="var(--gap)"><title>${title}</title></rect>`,
    );
  }
  parts.push(
    line(
      buckets.map(({ ok }, i) => [middle(i), rateY(ok)]),
      'var(--ok)',
    ),
  );
  parts.push(
    line(
      buckets.map(({ fail, info }, i) => [middle(i), rateY(fail + info)]),
      'var(--bad)',
      1,
    ),
  );
  parts.push(
    line(
      buckets.map(({ p50 }, i) => (p50 === null ? null : [middle(i), latencyY(p50)])),
      'var(--lat)',
    ),
  );
  parts.push(
    line(
      buckets.map(({ max }, i) => (max === null ? null : [middle(i), latencyY(max)])),
      'var(--lat)',
      0.6,
    ),
  );
  parts.push(
    `<text x="0" y="18">ops/s</text><text class="dim" x="0" y="32">${Math.round((most * 1000) / bucketMs)}</text>`,
  );
  parts.push(`<text class="dim" x="0" y="${r(rateY(0))}">0</text>`);
  parts.push(
    `<text x="0" y="${LATENCY_TOP + 4}">latency</text><text class="dim" x="0" y="${LATENCY_TOP + 18}">${Math.round(slowest)} ms</text>`,
  );
  parts.push(`<text class="dim" x="0" y="${LATENCY_TOP + LATENCY_HEIGHT}">1 ms</text>`);
  parts.push(`<text x="0" y="${MASTER_TOP + 13}">master</text>`);
  for (const { node, epoch, fromMs, toMs } of masters) {
    const width = x(toMs) - x(fromMs);
    const colour = node === null ? 'var(--bg)' : `var(--m${node % COLOURS})`;
    parts.push(
      `<rect x="${r(x(fromMs))}" y="${MASTER_TOP}" width="${r(Math.max(0.5, width))}" height="${MASTER_HEIGHT}" fill="${colour}" stroke="var(--line)" stroke-width=".5"><title>${node === null ? 'no master' : `node ${node}, epoch ${epoch}`}</title></rect>`,
    );
    if (node !== null && width > 14) parts.push(`<text x="${r(x(fromMs) + 3)}" y="${MASTER_TOP + 13}">${node}</text>`);
  }
  parts.push(`<text x="0" y="${FAULT_TOP + 11}">faults</text>`);
  for (const [i, { kind, detail, beginMs, endMs }] of faults.entries()) {
    const y = FAULT_TOP + (lanes[i] ?? 0) * LANE;
    const width = Math.max(2, x(endMs) - x(beginMs));
    const title = `<title>${safe(`${kind}: ${detail}, ${((endMs - beginMs) / 1000).toFixed(1)} s`)}</title>`;
    parts.push(
      `<rect x="${r(x(beginMs))}" y="10" width="${r(width)}" height="${r(RATE_HEIGHT + LATENCY_HEIGHT + 24)}" fill="var(--band)" opacity=".5">${title}</rect>`,
      `<rect x="${r(x(beginMs))}" y="${y}" width="${r(width)}" height="${LANE - 3}" fill="var(--band)">${title}</rect>`,
      `<text x="${r(x(beginMs) + 2)}" y="${y + 10}" font-size="9">${safe(kind)}${title}</text>`,
    );
  }
  for (let i = 0; i <= 10; i += 1) {
    const at = (durationMs * i) / 10;
    parts.push(
      `<text class="dim" x="${r(x(at))}" y="${height - 6}" text-anchor="middle">${Math.round(at / 1000)} s</text>`,
    );
  }
  const frame = [10, LATENCY_TOP].map(
    (y, i) =>
      `<rect x="${LEFT}" y="${y}" width="${WIDTH}" height="${i === 0 ? RATE_HEIGHT : LATENCY_HEIGHT}" fill="none" stroke="var(--line)"/>`,
  );
  return `<svg viewBox="0 0 ${LEFT + WIDTH + 20} ${height}" role="img" aria-label="operations, latency, masters and faults over time">${frame.join('')}${parts.join('\n')}</svg>`;
}

/** Assigns to each span the lowest lane that is free when the span begins. */
function laneOf(spans: readonly Readonly<{ beginMs: number; endMs: number }>[]): number[] {
  const free: number[] = [];
  return spans.map(({ beginMs, endMs }) => {
    const found = free.findIndex((until) => until <= beginMs);
    const lane = found < 0 ? free.length : found;
    free[lane] = endMs;
    return lane;
  });
}
