export type Point = Readonly<{ rate: number; meanMs: number; p99Ms: number }>;
export type Series = Readonly<{ name: string; points: readonly Point[] }>;

const [WIDTH, HEIGHT] = [800, 440];
const [LEFT, RIGHT, TOP, BOTTOM] = [60, WIDTH - 30, 70, HEIGHT - 50];
/** These can be told apart with the common kinds of colour blindness too. */
const COLOURS = ['#0072b2', '#e69f00', '#009e73', '#cc79a7', '#56b4e9', '#d55e00'] as const;
const RATE_STEPS_MAX = 8;
/** A set-up that cannot keep up has a latency of seconds, which would flatten all others. Its line leaves the chart. */
export const LATENCY_MS_MAX = 500;
/** The axes are marked at 1, 2 and 5 times a power of ten. */
const MARKS = [0.01, 0.1, 1, 10, 100, 1000, 10_000, 100_000].flatMap((power) => [power, 2 * power, 5 * power]);

/** Draws latency against offered load as an SVG document, which needs no scripts or fonts of its own. */
export function latencyChart(title: string, series: readonly Series[]): string {
  const points = series.flatMap((each) => each.points);
  const highestRate = Math.max(1, ...points.map(({ rate }) => rate));
  const step = MARKS.find((mark) => mark >= Math.max(1, highestRate / RATE_STEPS_MAX))!;
  const rateMarks = Array.from({ length: Math.ceil(highestRate / step) + 1 }, (_, i) => i * step);
  const lowest = MARKS.findLast((mark) => mark < LATENCY_MS_MAX && points.every(({ meanMs }) => mark <= meanMs));
  const leastMs = lowest ?? MARKS[0]!;
  const mostMs = MARKS.find(
    (mark) => mark >= LATENCY_MS_MAX || (mark > leastMs && points.every(({ p99Ms }) => mark >= p99Ms)),
  )!;
  const x = (rate: number): number => tenths(LEFT + ((RIGHT - LEFT) * rate) / rateMarks.at(-1)!);
  const y = (ms: number): number =>
    tenths(BOTTOM - ((BOTTOM - TOP) * Math.log(Math.max(ms, leastMs) / leastMs)) / Math.log(mostMs / leastMs));

  const drawn = series.flatMap(({ name, points: own }, i) => {
    const colour = COLOURS[i % COLOURS.length];
    const sorted = own.toSorted((a, b) => a.rate - b.rate);
    const line = (figure: 'meanMs' | 'p99Ms', style: string): string =>
      `<polyline points="${sorted.map((point) => `${x(point.rate)},${y(point[figure])}`).join(' ')}" fill="none" stroke="${colour}" ${style} clip-path="url(#plot)"/>`;
    const dot = ({ rate, meanMs }: Point): string =>
      `<circle cx="${x(rate)}" cy="${y(meanMs)}" r="3.5" fill="${colour}"><title>${escaped(name)}, ${rate} a second: ${meanMs} ms</title></circle>`;
    return [
      line('p99Ms', 'stroke-dasharray="4 4"'),
      line('meanMs', 'stroke-width="2.5"'),
      ...sorted.filter(({ meanMs }) => meanMs <= mostMs).map(dot),
      text(LEFT + (i * (RIGHT - LEFT)) / series.length, 48, `● ${name}`, `fill="${colour}" font-weight="bold"`),
    ];
  });
  const yTitle = 'ms, logarithmic: mean (solid) and p99 (dashed)';
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" role="img" aria-label="${escaped(title)}" width="${WIDTH}" height="${HEIGHT}" font-family="sans-serif" font-size="12">`,
    `<clipPath id="plot"><rect y="${TOP}" width="${WIDTH}" height="${HEIGHT}"/></clipPath>`,
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="#ffffff"/>`,
    text(LEFT, 24, title, 'font-size="16"'),
    text((LEFT + RIGHT) / 2, HEIGHT - 12, 'transactions offered a second', 'text-anchor="middle"'),
    text(-(TOP + BOTTOM) / 2, 18, yTitle, 'text-anchor="middle" transform="rotate(-90)"'),
    ...rateMarks.map((rate) => text(x(rate), BOTTOM + 18, rate.toLocaleString('en-US'), 'text-anchor="middle"')),
    ...MARKS.filter((ms) => ms >= leastMs && ms <= mostMs).flatMap((ms) => [
      `<line x1="${LEFT}" y1="${y(ms)}" x2="${RIGHT}" y2="${y(ms)}" stroke="#e4e7eb"/>`,
      text(LEFT - 6, y(ms) + 4, String(ms), 'text-anchor="end"'),
    ]),
    ...drawn,
    '</svg>\n',
  ].join('\n');
}

const tenths = (value: number): number => Math.round(value * 10) / 10;
const text = (x: number, y: number, words: string, attributes: string): string =>
  `<text x="${tenths(x)}" y="${tenths(y)}" ${attributes}>${escaped(words)}</text>`;
const escaped = (words: string): string =>
  words.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
