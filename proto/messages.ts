// Reads the .proto files. Names become camelCase, and bytes become Buffers.
//
// protobufjs stays at version 7. Version 8 leaves out fields that have their default, which changes the log's bytes.

import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';

type ProtoFile = 'binlogsvr.proto' | 'log-value.proto' | 'paxos.proto';

export const pathOfProto = (file: ProtoFile): string => fileURLToPath(new URL(file, import.meta.url));

/** Absent fields get their default. `npm run proto` generates the types for the same options. */
export const AS_OBJECTS = { longs: Number, enums: String, defaults: true, oneofs: true, arrays: true };

const loaded = new Map<ProtoFile, protobuf.Root>();

/** Returns the message types and services of a file, which is read only once. */
export function loadMessages(file: ProtoFile): protobuf.Root {
  const root = loaded.get(file) ?? new protobuf.Root().loadSync(pathOfProto(file), { keepCase: false });
  loaded.set(file, root);
  return root;
}

/** A message as it is handed to the encoder, which leaves out the fields that are absent. */
export type Outgoing<T> = T extends Uint8Array | string | number | boolean | null
  ? T
  : T extends readonly (infer Item)[]
    ? readonly Outgoing<Item>[]
    : { [Field in keyof T]?: Outgoing<T[Field]> };
