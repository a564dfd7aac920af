/** The types of the part of the package `bloomfilter` that this example uses. The package has none of its own. */
declare module 'bloomfilter' {
  export class BloomFilter {
    static withTargetError(items: number, falsePositiveRate: number): BloomFilter;
    /** The number of bits. */
    readonly m: number;
    locations(value: string): Uint8Array | Uint16Array | Uint32Array;
  }
}
