import { fileURLToPath } from 'node:url';
import { type MethodDefinition, makeClientConstructor, type ServiceClientConstructor } from '@grpc/grpc-js';
import protobuf from 'protobufjs';

type MessageType = protobuf.Type;

const path = (file: string): string => fileURLToPath(new URL(file, import.meta.url));
const AS_OBJECTS: protobuf.IConversionOptions = {
  longs: Number,
  enums: String,
  defaults: true,
  oneofs: true,
  arrays: true,
};

/**
 * The one place that opens .proto files: the generated client of each service, by name. Names stay camelCase, absent scalar fields get
 * their default, bytes are Buffers. As @grpc/proto-loader does it, without the descriptors for reflection that took most of its time in
 * each process of a node.
 */
export function loadServices(
  file: 'paxos.proto' | 'binlogsvr.proto',
): Readonly<Record<string, ServiceClientConstructor>> {
  const root = new protobuf.Root().loadSync(path(file), { keepCase: false }).resolveAll();
  const { nestedArray } = root.lookup(`phxsql.${file.slice(0, -'.proto'.length)}`) as protobuf.Namespace;
  const services = nestedArray.filter((each) => each instanceof protobuf.Service);
  return Object.fromEntries(services.map((service) => [service.name, clientOf(service)]));
}

function clientOf(service: protobuf.Service): ServiceClientConstructor {
  const methods = service.methodsArray.map((method) => [method.name, definitionOf(service, method)] as const);
  return makeClientConstructor(Object.fromEntries(methods), service.name);
}

function definitionOf(service: protobuf.Service, method: protobuf.Method): MethodDefinition<object, object> {
  const [request, response] = [method.resolvedRequestType, method.resolvedResponseType] as [MessageType, MessageType];
  return {
    path: `/${service.fullName.slice(1)}/${method.name}`,
    originalName: method.name.charAt(0).toLowerCase() + method.name.slice(1),
    requestStream: method.requestStream === true,
    responseStream: method.responseStream === true,
    requestSerialize: serializer(request),
    requestDeserialize: deserializer(request),
    responseSerialize: serializer(response),
    responseDeserialize: deserializer(response),
  };
}

/** Peers exchange frames for every append. A frame has no enums and no 64-bit integers, so it is encoded as it is. */
const FRAME = '.phxsql.paxos.Frame';
/** These messages can be read as they are decoded. The others rely on the conversion for fields that are absent. */
const APPEND_MESSAGES: ReadonlySet<string | undefined> = new Set(['accept', 'accepted', 'commit']);

type DecodedFrame = protobuf.Message & Readonly<{ hello: object | null; messages: readonly { body?: string }[] }>;

function serializer(type: MessageType): (message: object) => Buffer {
  if (type.fullName === FRAME) return (frame) => type.encode(frame).finish() as Buffer;
  return (message) => type.encode(type.fromObject(message)).finish() as Buffer;
}

function deserializer(type: MessageType): (bytes: Buffer) => object {
  if (type.fullName !== FRAME) return (bytes) => type.toObject(type.decode(bytes), AS_OBJECTS);
  return (bytes) => {
    const frame = type.decode(bytes) as DecodedFrame;
    const isOfAppends = frame.hello === null && frame.messages.every(({ body }) => APPEND_MESSAGES.has(body));
    return isOfAppends ? frame : type.toObject(frame, AS_OBJECTS);
  };
}

/** Message types for values that are stored, encoded without gRPC. */
export function loadMessages(file: 'log-value.proto'): protobuf.Root {
  return new protobuf.Root().loadSync(path(file), { keepCase: false });
}
