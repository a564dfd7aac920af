// Declares the flags that take a set. Every other flag keeps its last value, and ignored-flags.ts warns of that.

import { Option } from 'commander';

/** A flag whose values add up when it is repeated. The command gets one list of all items, or else the default. */
export class SetOption extends Option {
  /** `itemsOf` reads the items in one value of the flag. */
  constructor(flags: string, description: string, itemsOf: (text: string) => readonly unknown[] = (text) => [text]) {
    super(flags, `${description}; may be repeated`);
    this.argParser((text, before: readonly unknown[]) => [
      ...(before === this.defaultValue ? [] : before),
      ...itemsOf(text),
    ]);
  }
}

/** Commander itself adds up a flag that takes several words, such as `--kind <kind...>`. */
export const takesSet = (option: Option): boolean => option instanceof SetOption || option.variadic;
