/** Regroups a stream of bytes into blocks of one size. */

export type Block = Readonly<{ bytes: Buffer; isLast: boolean }>;

/** Only the last block can be shorter than `size`. It is empty only if the whole stream is. */
export async function* blocksOf(source: AsyncIterable<Uint8Array>, size: number): AsyncGenerator<Block> {
  let held: Uint8Array[] = [];
  let heldBytes = 0;
  for await (let chunk of source) {
    while (heldBytes + chunk.length > size) {
      const taken = size - heldBytes;
      yield { bytes: Buffer.concat([...held, chunk.subarray(0, taken)]), isLast: false };
      chunk = chunk.subarray(taken);
      held = [];
      heldBytes = 0;
    }
    held.push(chunk);
    heldBytes += chunk.length;
  }
  yield { bytes: Buffer.concat(held), isLast: true };
}
