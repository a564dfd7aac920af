/**
 * Makes the gRPC clients, and the peers' service with its own codec. binlogsvr's server uses @grpc/proto-loader
 * (server-definition.ts). That also builds a descriptor of every message, which would cost each command 0.1 s.
 */

import { type MethodDefinition, makeClientConstructor, type ServiceClientConstructor } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { AS_OBJECTS, loadMessages } from './messages.ts';

const PACKAGE_OF = { Peer: 'paxos', Binlogsvr: 'binlogsvr', Admin: 'binlogsvr' } as const;

type ServiceName = keyof typeof PACKAGE_OF;
type Codec = Readonly<{ encode: (message: object) => Buffer; decode: (bytes: Buffer) => object }>;

const classes = new Map<ServiceName, ServiceClientConstructor>();

/** Returns the client class of a service. Its `service` is the definition for a server. */
export function serviceClass(name: ServiceName): ServiceClientConstructor {
  const made = classes.get(name) ?? makeClass(name);
  classes.set(name, made);
  return made;
}

function makeClass(name: ServiceName): ServiceClientConstructor {
  const fullName = `phxsql.${PACKAGE_OF[name]}.${name}`;
  const service = loadMessages(`${PACKAGE_OF[name]}.proto`).lookupService(fullName);
  const codecOf = name === 'Peer' ? frameCodec : objectCodec;
  const definitionOf = (method: protobuf.Method): MethodDefinition<object, object> => {
    const request = codecOf(service.lookupType(method.requestType));
    const response = (method.name === 'Subscribe' ? viewUpdateCodec : codecOf)(service.lookupType(method.responseType));
    return {
      path: `/${fullName}/${method.name}`,
      originalName: method.name.replace(/^./, (first) => first.toLowerCase()),
      requestStream: method.requestStream === true,
      responseStream: method.responseStream === true,
      requestSerialize: request.encode,
      requestDeserialize: request.decode,
      responseSerialize: response.encode,
      responseDeserialize: response.decode,
    };
  };
  const methods = service.methodsArray.map((method) => [method.name, definitionOf(method)]);
  return makeClientConstructor(Object.fromEntries(methods), name);
}

function objectCodec(type: protobuf.Type): Codec {
  return {
    encode: (message) => type.encode(type.fromObject(message)).finish() as Buffer,
    decode: (bytes) => type.toObject(type.decode(bytes), AS_OBJECTS),
  };
}

/** A view that holds only `progress` is not given the defaults of all its other fields. */
function viewUpdateCodec(type: protobuf.Type): Codec {
  const progressType = type.lookupType('Progress');
  return {
    ...objectCodec(type),
    decode: (bytes) => {
      const view = type.decode(bytes) as protobuf.Message & Readonly<{ progress: protobuf.Message | null }>;
      if (view.progress === null) return type.toObject(view, AS_OBJECTS);
      return { progress: progressType.toObject(view.progress, AS_OBJECTS) };
    },
  };
}

/** These messages can be read as they are decoded. The others rely on the conversion for fields that are absent. */
const APPEND_MESSAGES: ReadonlySet<string | undefined> = new Set(['accept', 'accepted', 'commit']);

type DecodedFrame = protobuf.Message & Readonly<{ hello: object | null; messages: readonly { body?: string }[] }>;

/**
 * Peers exchange frames for every append, so frames skip the conversion from and to plain objects where they can. A
 * frame has no enums and no 64-bit integers, which would need it.
 */
function frameCodec(type: protobuf.Type): Codec {
  return {
    encode: (frame) => type.encode(frame).finish() as Buffer,
    decode: (bytes) => {
      const frame = type.decode(bytes) as DecodedFrame;
      const isOfAppends = frame.hello === null && frame.messages.every(({ body }) => APPEND_MESSAGES.has(body));
      return isOfAppends ? frame : type.toObject(frame, AS_OBJECTS);
    },
  };
}

/** Returns a function that encodes a peers' frame behind four bytes that the caller fills in, which saves it a copy. */
export function frameEncoder(): (frame: object) => Buffer {
  const type = loadMessages('paxos.proto').lookupType('phxsql.paxos.Frame');
  return (frame) => type.encode(frame, protobuf.Writer.create().fixed32(0)).finish() as Buffer;
}
