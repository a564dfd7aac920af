export type Chart = Readonly<{
  title: string;
  groups: readonly string[];
  /** One bar per group; null: nothing was measured. */
  series: readonly Readonly<{ name: string; strong: boolean; values: readonly (number | null)[] }>[];
}>;

const WIDTH = 900;
const PLOT_HEIGHT = 260;
const TOP = 40;
const LEFT = 60;
const LEGEND_LINE = 18;
const COLOURS = ['#9aa5b1', '#616e7c', '#7cc4fa', '#2186eb', '#f7c948', '#de911d', '#0f8a5f', '#cf1124'] as const;

/** Grouped bars as an SVG document, readable without scripts or fonts of its own. */
export function barChart({ title, groups, series }: Chart): string {
  const most = Math.max(1, ...series.flatMap(({ values }) => values.map((value) => value ?? 0)));
  const height = TOP + PLOT_HEIGHT + 30 + series.length * LEGEND_LINE + 10;
  const groupWidth = (WIDTH - LEFT - 10) / Math.max(1, groups.length);
  const barWidth = (groupWidth * 0.85) / Math.max(1, series.length);
  const bottom = TOP + PLOT_HEIGHT;
  const parts: string[] = [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" font-family="sans-serif" font-size="12">`,
    `<rect width="${WIDTH}" height="${height}" fill="#ffffff"/>`,
    text(LEFT, 22, title, 'font-size="16"'),
  ];
  for (const part of [0, 0.25, 0.5, 0.75, 1]) {
    const y = bottom - PLOT_HEIGHT * part;
    parts.push(`<line x1="${LEFT}" y1="${y}" x2="${WIDTH - 10}" y2="${y}" stroke="#e4e7eb"/>`);
    parts.push(text(LEFT - 6, y + 4, String(Math.round(most * part)), 'text-anchor="end"'));
  }
  for (const [g, group] of groups.entries()) {
    const from = LEFT + g * groupWidth + groupWidth * 0.075;
    parts.push(text(from + groupWidth * 0.425, bottom + 18, group, 'text-anchor="middle"'));
    for (const [s, { name, values, strong }] of series.entries()) {
      const value = values[g] ?? null;
      if (value === null) continue;
      const tall = (PLOT_HEIGHT * value) / most;
      const x = from + s * barWidth;
      parts.push(
        `<rect x="${one(x)}" y="${one(bottom - tall)}" width="${one(barWidth - 1)}" height="${one(tall)}" fill="${COLOURS[s % COLOURS.length]}"${strong ? ' stroke="#000000"' : ''}><title>${escaped(name)}, ${escaped(group)}: ${Math.round(value)}</title></rect>`,
      );
    }
  }
  for (const [s, { name }] of series.entries()) {
    const y = bottom + 34 + s * LEGEND_LINE;
    parts.push(`<rect x="${LEFT}" y="${y}" width="12" height="12" fill="${COLOURS[s % COLOURS.length]}"/>`);
    parts.push(text(LEFT + 18, y + 11, name, ''));
  }
  parts.push('</svg>');
  return `${parts.join('\n')}\n`;
}

const one = (value: number): string => value.toFixed(1);
const text = (x: number, y: number, words: string, attributes: string): string =>
  `<text x="${one(x)}" y="${one(y)}" ${attributes}>${escaped(words)}</text>`;
const escaped = (words: string): string =>
  words.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
