// Reads the .proto files. Names become camelCase, and bytes become Buffers.

import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';

type ProtoFile = 'binlogsvr.proto' | 'log-value.proto' | 'paxos.proto';

export const pathOfProto = (file: ProtoFile): string => fileURLToPath(new URL(file, import.meta.url));

/** Absent fields get their default. `npm run proto` generates the types for the same options. */
export const AS_OBJECTS = { longs: Number, enums: String, defaults: true, oneofs: true, arrays: true };

/** Returns the message types and services of a file. */
export function loadMessages(file: ProtoFile): protobuf.Root {
  return new protobuf.Root().loadSync(pathOfProto(file), { keepCase: false });
}
