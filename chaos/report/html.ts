import { recoveryLines } from '../checkers/recovery/text.ts';
import { chart } from './chart.ts';
import { inAWord, type Summary } from './summary.ts';

// This file renders the summary of a chaos run as an HTML report.

const safe = (text: string): string => text.replace(/[&<>"']/g, (c) => `&#${c.charCodeAt(0)};`);

const STYLE = `
:root { color-scheme: light dark; --bg: #fff; --fg: #1b1f24; --dim: #667; --line: #d5d9df; --ok: #2463c4; --bad: #c0292b;
  --lat: #a2680a; --band: #8a4fc033; --gap: #c0292b33; --m0: #d8dce3; --m1: #9cc4ef; --m2: #a8d8a0; --m3: #f0c78a; --m4: #d7b3e8; --m5: #f3a9a9; }
@media (prefers-color-scheme: dark) { :root { --bg: #14171b; --fg: #e4e7eb; --dim: #98a1ad; --line: #363c45; --ok: #6aa5f5; --bad: #f0686a;
  --lat: #e0ab52; --band: #b283e644; --gap: #f0686a44; --m0: #343a43; --m1: #2b5583; --m2: #33633a; --m3: #7a5a24; --m4: #5f4273; --m5: #7d3b3b; } }
body { margin: 0 auto; max-width: 72rem; padding: 1.5rem; background: var(--bg); color: var(--fg); font: 15px/1.45 system-ui, sans-serif; }
h1 { font-size: 1.4rem; } h2 { font-size: 1.1rem; margin-top: 2rem; }
table { border-collapse: collapse; } td, th { padding: .2rem .8rem .2rem 0; text-align: left; vertical-align: top; border-bottom: 1px solid var(--line); }
td.n, th.n { text-align: right; } .bad { color: var(--bad); font-weight: 600; } .dim { color: var(--dim); }
svg { width: 100%; height: auto; font: 11px system-ui, sans-serif; } svg text { fill: var(--fg); } svg .dim { fill: var(--dim); }
.scroll { overflow-x: auto; } pre { white-space: pre-wrap; overflow-wrap: anywhere; }`;

/** Returns a self-contained page, which includes its styles, figures and chart. */
export function reportHtml(summary: Summary): string {
  const { header, ok, found, verdicts, timeline, injected, notMade, help, notes } = summary;
  const outcome = inAWord(summary);
  const word = (valid: boolean | null): string =>
    valid === null ? '<span class="bad">not decided</span>' : valid ? 'valid' : '<span class="bad">invalid</span>';
  const rows = verdicts.map(({ workload, valid, unchecked, operations, counts, checks }) => {
    const anomalies = Object.entries(counts).map(([kind, n]) => `${kind} ${n}`);
    anomalies.push(...unchecked.map((what) => `not checked: ${what}`));
    const cells = [operations.ok, operations.fail, operations.info].map((n) => `<td class="n">${n}</td>`).join('');
    return `<tr><td>${safe(workload)}</td><td>${word(valid)}</td>${cells}<td>${safe(anomalies.join(', '))}</td><td class="dim">${safe(checks)}</td></tr>`;
  });
  const said = verdicts.flatMap(({ workload, anomalies }) =>
    anomalies.map(
      ({ kind, violation, message }) =>
        `<li><b${violation ? ' class="bad"' : ''}>${safe(workload)}: ${safe(kind)}</b>${violation ? '' : ' (allowed)'}<pre>${safe(message)}</pre></li>`,
    ),
  );
  const gaps = timeline.gapsByKind.map(
    ({ kind, times, medianMs, worstMs }) =>
      `<tr><td>${safe(kind)}</td><td class="n">${times}</td><td class="n">${medianMs}</td><td class="n">${worstMs}</td></tr>`,
  );
  const missing = Object.entries(notMade);
  const total = Object.values(injected).reduce((sum, n) => sum + n, 0);
  const { acknowledgedWrites, unknownWrites, durationMs } = timeline;
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>chaos, seed ${header?.seed ?? '?'}</title><style>${STYLE}</style></head><body>
<h1>Chaos: ${ok ? outcome : `<span class="bad">${outcome}</span>`}</h1>
<p>${safe(header?.target ?? '')}, seed ${header?.seed ?? '?'}, ${Math.round(durationMs / 1000)} s, ${safe(header?.startedAt ?? '')}, commit ${safe(header?.commit ?? 'unknown')}:
${acknowledgedWrites} acknowledged writes, ${unknownWrites} unknown, ${total} faults.</p>
${found.map((text) => `<p class="bad">${safe(text)}</p>`).join('')}
<div class="scroll">${chart(timeline)}</div>
<h2>Workloads</h2><div class="scroll"><table><tr><th>workload</th><th>verdict</th><th class="n">ok</th><th class="n">failed</th><th class="n">unknown</th><th>found</th><th>promised</th></tr>
${rows.join('\n')}</table></div>
${said.length === 0 ? '' : `<h2>Anomalies</h2><ul>${said.join('\n')}</ul>`}
<h2>Longest time without an acknowledged write</h2><table><tr><th>fault</th><th class="n">times</th><th class="n">median ms</th><th class="n">worst ms</th></tr>
${gaps.join('\n')}</table>
<pre>${safe(recoveryLines(summary.recovery).join('\n'))}</pre>
<h2>Faults</h2><table>${timeline.faults.map(({ kind, detail, beginMs, endMs }) => `<tr><td class="n">${(beginMs / 1000).toFixed(1)} s</td><td class="n">${((endMs - beginMs) / 1000).toFixed(1)} s</td><td>${safe(kind)}</td><td>${safe(detail)}</td></tr>`).join('\n')}</table>
${missing.length === 0 ? '' : `<h2>Faults that were requested but not injected</h2><ul>${missing.map(([kind, why]) => `<li>${safe(kind)}: ${safe(why)}</li>`).join('')}</ul>`}
${help.length === 0 ? '' : `<h2>An operator had to help</h2><ul>${help.map((text) => `<li>${safe(text)}</li>`).join('')}</ul>`}
${notes.length === 0 ? '' : `<h2>Notes</h2><ul>${notes.map((note) => `<li>${safe(note)}</li>`).join('')}</ul>`}
</body></html>
`;
}
