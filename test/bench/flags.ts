/** The number that was given for `--flag`; where it is no positive integer that is said, and the process ends with status 2. */
export function positive(flag: string, given: string | number): number {
  const value = Number(given);
  if (Number.isSafeInteger(value) && value > 0) return value;
  console.error(`--${flag}: ${given} is not a positive number`);
  process.exit(2);
}

/** The same of `1,16,100`. */
export const positives = (flag: string, given: string): readonly number[] =>
  given.split(',').map((each) => positive(flag, each));

/** The names that were given for `--flag`; where there is none, or one is not of `all`, the same. */
export function known<T extends string>(flag: string, given: readonly string[], all: readonly T[]): readonly T[] {
  const unknown = given.filter((each) => !all.includes(each as T));
  if (unknown.length === 0 && given.length > 0) return given as readonly T[];
  console.error(`--${flag}: ${unknown.join(', ') || 'nothing'} is not known; there are ${all.join(', ')}`);
  process.exit(2);
}
