// Compares the services that proto/loader.ts makes with those of @grpc/proto-loader, whose generator writes our types.

import type { ServiceDefinition } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { expect, test } from 'vitest';
import { serviceClass } from '../../../proto/loader.ts';
import { AS_OBJECTS, pathOfProto } from '../../../proto/messages.ts';
import { serverDefinition } from '../../../proto/server-definition.ts';

const routesOf = (service: ServiceDefinition) =>
  Object.entries(service).map(([method, { path, originalName, requestStream, responseStream }]) => {
    return { method, path, originalName, requestStream, responseStream };
  });

const defaultsOf = (service: ServiceDefinition) =>
  Object.values(service).map((method) => [
    method.requestDeserialize(method.requestSerialize({})),
    method.responseDeserialize(method.responseSerialize({})),
  ]);

test.each(['Binlogsvr', 'Admin'] as const)('%s has the methods and the defaults that proto-loader gives it', (name) => {
  const reference = serverDefinition(name);
  expect(routesOf(serviceClass(name).service)).toEqual(routesOf(reference));
  expect(defaultsOf(serviceClass(name).service)).toEqual(defaultsOf(reference));
});

test('Peer has the methods that proto-loader gives it', () => {
  const reference = loadSync(pathOfProto('paxos.proto'), AS_OBJECTS)['phxsql.paxos.Peer'] as ServiceDefinition;
  expect(routesOf(serviceClass('Peer').service)).toEqual(routesOf(reference));
});
