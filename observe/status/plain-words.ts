/**
 * Rewrites the errors of gRPC and Node.js inside a message for people. Logs, JSON and --verbose keep the original text.
 * Our own messages are worded plainly where they are made.
 */

import { failureInDetails } from '../../proto/call-failure.ts';

type Rewrite = readonly [pattern: RegExp, replacement: string];

/** A failed call inside a longer message. gRPC's text runs to the next semicolon or to the end of the line. */
const FAILED_CALL =
  /\b(?:[a-z]\w* at|subscribe to|compare tail with) (\S+:\d+): ((?:No connection established|Deadline exceeded|Name resolution failed|Connection dropped|Received RST_STREAM|Call cancelled|The server does not implement|(?:read|write) E[A-Z]+)(?:[^;\n()]|\([^;\n()]*\))*)/g;

const SYSTEM_ERRORS: readonly Rewrite[] = [
  [/\bE[A-Z]{2,}: ([a-z/ -]+), [a-z]+ ('[^'\n]*')/g, '$1 ($2)'],
  [/\bE[A-Z]{2,}: ([a-z/ -]+), (?:read|write|fsync|fdatasync|ftruncate|close)\b/g, '$1'],
  [/\blisten E[A-Z]{2,}: /g, ''],
  [/\bconnect ECONNREFUSED (\S*[\w/])/g, 'connection refused at $1'],
  [/\bconnect ENOENT (\S*\w)/g, 'there is no socket at $1'],
  [/\bconnect E(?:HOST|NET)UNREACH (\S*\w)/g, 'no route to $1'],
  [/\bgetaddrinfo E[A-Z_]+ (\S*\w)/g, 'the host name $1 does not resolve'],
  [/\bspawn (\S+) ENOENT/g, 'the program $1 was not found'],
  [/\b(?:connect )?ECONNREFUSED\b/g, 'connection refused'],
  [/\b(?:connect )?ETIMEDOUT\b/g, 'no answer in time'],
  [/\bE(?:HOST|NET)UNREACH\b/g, 'no route to the host'],
  [/\b(?:read |write )?(?:ECONNRESET|EPIPE)\b/g, 'the connection was closed'],
];

export function plainWords(message: string): string {
  const calls = message.replace(FAILED_CALL, (_, address, error) => `${failureInDetails(error).words} (${address})`);
  const text = SYSTEM_ERRORS.reduce((now, [from, to]) => now.replace(from, to), calls);
  // A message that names its file already need not name it again.
  return text.replace(/ \('([^'\n]+)'\)/g, (all, path, at) => (text.slice(0, at).includes(path) ? '' : all));
}
