/** Prints a table's heading. Returns a function that prints a row, with each cell right-aligned under its column. */
export function table(...columns: readonly string[]): (...cells: readonly (number | string | undefined)[]) => void {
  console.log(columns.join('  '));
  return (...cells) => console.log(columns.map(({ length }, i) => String(cells[i] ?? '').padStart(length)).join('  '));
}
