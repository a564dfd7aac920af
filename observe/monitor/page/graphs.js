// The graphs of the status page, drawn with uPlot from the points of /history.
import { clock, duration, number } from './format.js';
import uPlot from './uplot.js';

const HEIGHT = 170;
/** A node that has just started has few points. They are not stretched over the whole width. */
const SPAN_MS_MIN = 120_000;
const LINE_COLOURS = 6;
/** Steps of a duration axis that give round labels. */
const DURATION_STEPS = [
  ...[0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500],
  ...[1, 2, 5, 10, 20].map((seconds) => seconds * 1000),
  ...[1, 2, 5, 10, 20, 60, 120, 360, 720, 1440, 10_080].map((minutes) => minutes * 60_000),
];

/** A canvas cannot use CSS variables, so uPlot is given functions that look them up when it draws. */
const colour = (name) => () => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);

let points = [];

/** Shades the times without a master, and draws a dashed line where a new master took over. */
function drawMasterChanges(plot) {
  const { ctx, bbox } = plot;
  const x = (point) => plot.valToPos(point.at, 'x', true);
  ctx.save();
  ctx.fillStyle = colour('outage')();
  ctx.strokeStyle = colour('soft')();
  ctx.lineWidth = devicePixelRatio;
  ctx.setLineDash([4 * devicePixelRatio, 3 * devicePixelRatio]);
  ctx.beginPath();
  for (const [i, point] of points.entries()) {
    const before = points[i - 1];
    if (before === undefined) continue;
    const [left, right] = [Math.round(x(before)), Math.round(x(point))];
    if (point.master === null) ctx.fillRect(left, bbox.top, right - left, bbox.height);
    if (point.epoch === before.epoch) continue;
    ctx.moveTo(right, bbox.top);
    ctx.lineTo(right, bbox.top + bbox.height);
  }
  ctx.stroke();
  ctx.restore();
}

class Graph {
  #figure;
  #format;
  #plot = null;
  #labels = '';

  constructor(id, format) {
    this.#figure = document.getElementById(id);
    this.#format = format;
    new ResizeObserver(() => this.#plot?.setSize(this.#size())).observe(this.#figure);
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => this.#plot?.redraw(false));
  }

  #size() {
    return { width: this.#figure.clientWidth, height: HEIGHT };
  }

  /** `lines` maps each line's label to a function that returns its value at a point, or null. */
  draw(lines) {
    const labels = Object.keys(lines);
    const values = Object.values(lines).map((valueAt) => points.map(valueAt));
    const data = [points.map(({ at }) => at), ...values];
    if (this.#plot !== null && this.#labels === labels.join()) this.#plot.setData(data);
    else {
      this.#plot?.destroy();
      this.#plot = new uPlot(this.#options(labels), data, this.#figure);
      this.#labels = labels.join();
    }
    const highest = this.#format(Math.max(0, ...values.flat()));
    const canvas = this.#plot.ctx.canvas;
    canvas.setAttribute('role', 'img');
    canvas.setAttribute('aria-label', `${this.#figure.firstChild.textContent}: at most ${highest} in the last hour`);
  }

  #options(labels) {
    // The legend shows the values under the pointer, and the newest ones while the pointer is elsewhere.
    const legendValue = (format) => (plot, value, series, index) => {
      const shown = index === null ? plot.data[series]?.at(-1) : value;
      return shown === null || shown === undefined ? '–' : format(shown);
    };
    const axis = { stroke: colour('soft'), grid: { stroke: colour('line'), width: 1 }, ticks: { show: false } };
    const isDuration = this.#format === duration;
    return {
      ...this.#size(),
      ms: 1,
      padding: [10, 16, 0, 0],
      cursor: { y: false, drag: { x: false, y: false }, sync: { key: 'history' } },
      scales: {
        x: { range: (_, first, last) => [Math.min(first, last - SPAN_MS_MIN), last] },
        y: { range: (_, __, highest) => [0, Math.max(isDuration ? 1 : 5, highest * 1.1)] },
      },
      axes: [
        {
          ...axis,
          size: 28,
          space: 55,
          values: (_, times) => times.map((at) => clock(at).slice(0, 5)),
          incrs: [1, 2, 5, 10, 15, 30, 60].map((minutes) => minutes * 60_000),
        },
        {
          ...axis,
          size: 58,
          gap: 4,
          space: 26,
          values: (_, ticks) => ticks.map(this.#format),
          ...(isDuration && { incrs: DURATION_STEPS }),
        },
      ],
      series: [
        { label: 'Time', value: legendValue(clock) },
        ...labels.map((label, i) => ({
          label,
          stroke: colour(`line-${i % LINE_COLOURS}`),
          width: 1.5,
          points: { show: false },
          value: legendValue(this.#format),
        })),
      ],
      hooks: { drawAxes: [drawMasterChanges] },
    };
  }
}

const transactions = new Graph('g-tps', number);
const commitWait = new Graph('g-ack', duration);
const lag = new Graph('g-lag', duration);

export function drawGraphs(history) {
  // uPlot needs rising times. If the node's clock was set back, only the points since then are shown.
  points = history.slice(
    Math.max(
      0,
      history.findLastIndex((point, i) => i > 0 && point.at <= history[i - 1].at),
    ),
  );
  if (points.length === 0) return;
  transactions.draw({ Rate: (point) => point.tps });
  commitWait.draw({ Wait: (point) => point.ackMs });
  const ids = [...new Set(points.flatMap((point) => Object.keys(point.lag)))].sort((a, b) => a - b);
  lag.draw(Object.fromEntries(ids.map((id) => [`Node ${id}`, (point) => point.lag[id] ?? null])));
}
