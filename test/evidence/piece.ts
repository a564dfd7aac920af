// Defines a piece: one kind of long test that is run repeatedly until it reaches its target.

export type Piece = Readonly<{
  name: string;
  what: string;
  unit: string;
  target: number;
  unitsPerRun: number;
  /** Uses exactly the seeds from 1 up to the target and never replaces a failed one, to match another piece's seeds. */
  fixedSeeds?: true;
  /** Performs one run. Resolves with a short account of it, or rejects with the failure. */
  run(seed: number): Promise<string>;
  /** Releases the resources that it keeps between runs. */
  rest?(): void;
}>;

/** The exit code of a program that completed and found a problem. */
export const EXIT_FOUND = 1;

/** The run completed and found a problem. Any other error means that the run says nothing. */
export class Found extends Error {
  override readonly name = 'Found';
}
