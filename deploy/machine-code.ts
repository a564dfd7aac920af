/** These packages load a native library from their own folder, so build-dist.ts does not bundle them. */
export const WITH_MACHINE_CODE = ['classic-level', '@node-rs/crc32'];
