// Loads the services that binlogsvr serves.

import { makeClientConstructor, type ServiceClientConstructor } from '@grpc/grpc-js';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import type protobuf from 'protobufjs';
import { AS_OBJECTS, loadMessages, pathOfProto } from './messages.ts';

const loaded = new Map<string, ReturnType<typeof loadServices>>();

/** Returns the client class of `phxsql.<package>.<service>`. Its `service` is the definition for a server. */
export function serviceClass(
  file: 'paxos.proto' | 'binlogsvr.proto',
  service: 'Peer' | 'Binlogsvr' | 'Admin',
): ServiceClientConstructor {
  let services = loaded.get(file);
  if (services === undefined) {
    services = loadServices(file);
    loaded.set(file, services);
  }
  return services[service] as ServiceClientConstructor;
}

/** Returns the client class of each service in the file, by the name of the service. */
function loadServices(file: 'paxos.proto' | 'binlogsvr.proto'): Readonly<Record<string, ServiceClientConstructor>> {
  const clients: Record<string, ServiceClientConstructor> = {};
  for (const [fullName, definition] of Object.entries(loadSync(pathOfProto(file), AS_OBJECTS))) {
    if ('format' in definition) continue; // This is a message, not a service.
    const name = fullName.slice(fullName.lastIndexOf('.') + 1);
    clients[name] = makeClientConstructor(file === 'paxos.proto' ? withFastFrames(definition) : definition, name);
  }
  return clients;
}

/** These messages can be read as they are decoded. The others rely on the conversion for fields that are absent. */
const APPEND_MESSAGES: ReadonlySet<string | undefined> = new Set(['accept', 'accepted', 'commit']);

type DecodedFrame = protobuf.Message & Readonly<{ hello: object | null; messages: readonly { body?: string }[] }>;

/**
 * Peers exchange frames for every append, so frames skip the loader's conversion from and to plain objects where they
 * can. A frame has no enums and no 64-bit integers, which would need it.
 */
function withFastFrames(peerService: ServiceDefinition): ServiceDefinition {
  const type = loadMessages('paxos.proto').lookupType('phxsql.paxos.Frame');
  const encode = (frame: object): Buffer => type.encode(frame).finish() as Buffer;
  const decode = (bytes: Buffer): object => {
    const frame = type.decode(bytes) as DecodedFrame;
    const isOfAppends = frame.hello === null && frame.messages.every(({ body }) => APPEND_MESSAGES.has(body));
    return isOfAppends ? frame : type.toObject(frame, AS_OBJECTS);
  };
  const codec = {
    requestSerialize: encode,
    requestDeserialize: decode,
    responseSerialize: encode,
    responseDeserialize: decode,
  };
  return Object.fromEntries(Object.entries(peerService).map(([name, method]) => [name, { ...method, ...codec }]));
}
