/**
 * Rewrites the errors of gRPC and Node.js inside a message for people. Logs, JSON and --verbose keep the original text.
 * Our own messages are worded plainly where they are made.
 */

type Rewrite = readonly [pattern: RegExp, replacement: string];

/** Why a node did not answer a call. 'other' means that the node itself gave a reason. */
export type CallFailure =
  | 'refused'
  | 'timeout'
  | 'name'
  | 'route'
  | 'certificate'
  | 'tls'
  | 'secret'
  | 'dropped'
  | 'older'
  | 'other';

/** The first match counts: gRPC wraps the specific error in "No connection established". */
const CALL_FAILURES: readonly (readonly [RegExp, CallFailure, string])[] = [
  [/ECONNREFUSED/, 'refused', 'connection refused'],
  [/EHOSTUNREACH|ENETUNREACH/, 'route', 'no route to the host'],
  [/Name resolution failed|ENOTFOUND|EAI_AGAIN/, 'name', 'the host name does not resolve'],
  [/does not hold the secret/, 'secret', 'it has a different cluster secret'],
  [/(this host's certificate [^;\n]*)/, 'certificate', '$1'],
  [
    /No connection established.*(?:certificate has expired|CERT_HAS_EXPIRED)/,
    'certificate',
    "the node's certificate has expired",
  ],
  [
    /No connection established.*(?:certificate is not yet valid|CERT_NOT_YET_VALID)/,
    'certificate',
    "the node's certificate is not yet valid",
  ],
  [
    /No connection established.*(?:self.signed cert|unable.to.(?:verify|get.local.issuer)|signature.failure)/i,
    'certificate',
    "the node's certificate is from another authority than this host trusts",
  ],
  [/the certificate is (that of .*?, not of .*? of cluster [\w-]+)/, 'certificate', "the node's certificate is $1"],
  [/the caller's certificate is that of no node/, 'certificate', "this host's certificate belongs to another cluster"],
  [/No connection established.*(certificate|SSL|TLS)/i, 'tls', 'the TLS handshake failed'],
  [/Deadline exceeded|ETIMEDOUT|^status: no answer within/, 'timeout', 'no answer in time'],
  [
    /Connection dropped|ECONNRESET|EPIPE|RST_STREAM|Stream refused|Call cancelled/,
    'dropped',
    'the connection was closed',
  ],
  [/No connection established/, 'dropped', 'the connection failed'],
  [/does not implement the method/, 'older', 'it runs an older release of PhxSQL'],
];

/** Classifies the error of a call to a node, and says it in a few words without the address. */
export function callFailureOf(error: string): Readonly<{ kind: CallFailure; words: string }> {
  const known = CALL_FAILURES.find(([pattern]) => pattern.test(error));
  if (known !== undefined)
    return { kind: known[1], words: known[2].replace('$1', () => known[0].exec(error)?.[1] ?? '') };
  return { kind: 'other', words: error.replace(/^\w+ at \S+:\d+: /, '') };
}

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
  const calls = message.replace(FAILED_CALL, (_, address, error) => `${callFailureOf(error).words} (${address})`);
  const text = SYSTEM_ERRORS.reduce((now, [from, to]) => now.replace(from, to), calls);
  // A message that names its file already need not name it again.
  return text.replace(/ \('([^'\n]+)'\)/g, (all, path, at) => (text.slice(0, at).includes(path) ? '' : all));
}
