// How the status page writes numbers and times.

/** `0.8 ms`, `140 ms`, `2.5 s`, `1 min 18 s`, `3 h 5 min` */
export function duration(ms) {
  if (ms < 999.5) return `${Number(ms.toFixed(ms < 10 ? 1 : 0))} ms`;
  if (ms < 59_950) return `${Number((ms / 1000).toFixed(1))} s`;
  const seconds = Math.round(ms / 1000);
  const minutes = Math.floor(seconds / 60);
  const [large, small] =
    minutes < 60 ? [`${minutes} min`, `${seconds % 60} s`] : [`${Math.floor(minutes / 60)} h`, `${minutes % 60} min`];
  return small.startsWith('0 ') ? large : `${large} ${small}`;
}

export const number = (value) => value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 1 : 0 });

/** `14:03:27`, in the browser's time zone. */
export const clock = (wallMs) => new Date(wallMs).toLocaleTimeString('en-GB');

/** The clock time, with the date unless it is today. */
export function dateAndClock(wallMs) {
  const day = (at) => new Date(at).toLocaleDateString('sv'); // This locale writes 2026-01-02.
  return day(wallMs) === day(Date.now()) ? clock(wallMs) : `${day(wallMs)} ${clock(wallMs)}`;
}
