// Keeps the memory of a long-running process close to what its live objects need.

import { setFlagsFromString } from 'node:v8';

/**
 * On a large machine V8 lets the old generation grow to four times its live size before it collects the garbage there.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--heap-growing-percent=40');
}
