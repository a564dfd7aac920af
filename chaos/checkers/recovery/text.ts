import type { JudgedPause, RecoveryVerdict } from './checker.ts';

// This file words the verdict on the recovery time.

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

function pauseText({ fromMs, toMs, limitMs, terms, faults }: JudgedPause): string {
  const when = `from ${seconds(fromMs)} on (${faults.join(', ') || 'no fault'})`;
  const why = `lease ${terms.leaseMs} ms, round trip ${terms.roundTripMs} ms, backlog ${terms.backlogMs} ms`;
  return `${seconds(toMs - fromMs)} ${when}, and the limit was ${seconds(limitMs)} (${why})`;
}

export const violationText = (pause: JudgedPause): string => `writes stopped for ${pauseText(pause)}`;

export function recoveryLines(verdict: RecoveryVerdict | null): readonly string[] {
  if (verdict === null) return ['recovery time: not judged, because this history has no heartbeat writes'];
  const { longest, exceptedMs } = verdict;
  return [
    `recovery time: ${longest === null ? 'there was no pause to judge' : `the longest judged pause lasted ${pauseText(longest)}`}`,
    ...Object.entries(exceptedMs).map(([why, ms]) => `  ${seconds(ms)} without writes were not judged, because ${why}`),
  ];
}
