/** Prints the head; the result prints a row, each cell right-aligned under its column's name. */
export function table(...columns: readonly string[]): (...cells: readonly (number | string | undefined)[]) => void {
  console.log(columns.join('  '));
  return (...cells) => console.log(columns.map(({ length }, i) => String(cells[i] ?? '').padStart(length)).join('  '));
}
