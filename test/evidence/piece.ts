export type Piece = Readonly<{
  name: string;
  what: string;
  unit: string;
  target: number;
  unitsPerRun: number;
  /** Seeds 1, 2, … as far as the target needs, and no other in the place of one that failed: what another piece has run as well. */
  fixedSeeds?: true;
  /** One run; resolves with a short account of it, rejects with what failed. */
  run(seed: number): Promise<string>;
  /** Lets go of what it keeps from one run for the next. */
  rest?(): void;
}>;

/** Of a program that ran to its end and found something. */
export const EXIT_FOUND = 1;

/** Something was found: the run was one. After any other failure nothing is known. */
export class Found extends Error {
  override readonly name = 'Found';
}
