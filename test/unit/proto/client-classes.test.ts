import { expect, test } from 'vitest';
import { clientClasses } from '../../../proto/client-classes.ts';
import { serviceClass } from '../../../proto/loader.ts';

test.each(['Binlogsvr', 'Admin'] as const)("the client of %s has the methods of binlogsvr's own definition", (name) => {
  const summary = ({ service }: ReturnType<typeof serviceClass>) =>
    Object.entries(service).map(([method, definition]) => {
      const { path, originalName, requestStream, responseStream } = definition;
      const request = definition.requestDeserialize(definition.requestSerialize({}));
      const response = definition.responseDeserialize(definition.responseSerialize({}));
      return { method, path, originalName, requestStream, responseStream, request, response };
    });
  expect(summary(clientClasses()[name])).toEqual(summary(serviceClass('binlogsvr.proto', name)));
});
