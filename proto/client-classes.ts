/**
 * Makes the client classes of binlogsvr's API. binlogsvr itself loads its services with proto-loader (loader.ts), which
 * also builds a descriptor of every message. That would be a fifth of the start-up time of each process that is only a
 * client.
 */
import { type MethodDefinition, makeClientConstructor, type ServiceClientConstructor } from '@grpc/grpc-js';
import type protobuf from 'protobufjs';
import { AS_OBJECTS, loadMessages } from './messages.ts';

type ClientClasses = Readonly<Record<'Binlogsvr' | 'Admin', ServiceClientConstructor>>;

const PACKAGE = 'phxsql.binlogsvr';

let made: ClientClasses | undefined;

export function clientClasses(): ClientClasses {
  if (made === undefined) {
    const root = loadMessages('binlogsvr.proto');
    made = { Binlogsvr: classOf(root, 'Binlogsvr'), Admin: classOf(root, 'Admin') };
  }
  return made;
}

function classOf(root: protobuf.Root, name: string): ServiceClientConstructor {
  const service = root.lookupService(`${PACKAGE}.${name}`);
  const methods = service.methodsArray.map((method) => [method.name, definitionOf(service, method)]);
  return makeClientConstructor(Object.fromEntries(methods), name);
}

function definitionOf(service: protobuf.Service, method: protobuf.Method): MethodDefinition<object, object> {
  const request = service.lookupType(method.requestType);
  const response = service.lookupType(method.responseType);
  return {
    path: `/${PACKAGE}.${service.name}/${method.name}`,
    originalName: method.name.replace(/^./, (first) => first.toLowerCase()),
    requestStream: method.requestStream === true,
    responseStream: method.responseStream === true,
    requestSerialize: encoderOf(request),
    requestDeserialize: decoderOf(request),
    responseSerialize: encoderOf(response),
    responseDeserialize: decoderOf(response),
  };
}

function encoderOf(type: protobuf.Type): (value: object) => Buffer {
  return (value) => type.encode(type.fromObject(value)).finish() as Buffer;
}

function decoderOf(type: protobuf.Type): (bytes: Buffer) => object {
  return (bytes) => type.toObject(type.decode(bytes), AS_OBJECTS);
}
