// Loads the services that binlogsvr offers to its clients.

import type { ServiceDefinition } from '@grpc/grpc-js';
import { loadSync, type PackageDefinition } from '@grpc/proto-loader';
import { AS_OBJECTS, pathOfProto } from './messages.ts';

let loaded: PackageDefinition | undefined;

export function serverDefinition(name: 'Binlogsvr' | 'Admin'): ServiceDefinition {
  loaded ??= loadSync(pathOfProto('binlogsvr.proto'), AS_OBJECTS);
  return loaded[`phxsql.binlogsvr.${name}`] as ServiceDefinition;
}
