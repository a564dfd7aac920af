/** What goes back over HTTP, whoever serves it. */
export type Answer = Readonly<{
  code: number;
  type: string;
  body: string | Buffer;
  headers?: Readonly<Record<string, string>>;
}>;

export type Question = Readonly<{
  method: string;
  path: string;
  query: URLSearchParams;
  authorization: string | undefined;
  /** The Host header. */
  host?: string | undefined;
  /** The request came unencrypted, although the port also accepts TLS. */
  shouldUseTls?: boolean;
  body: string;
}>;

export const json = (code: number, value: unknown, headers?: Readonly<Record<string, string>>): Answer => ({
  code,
  type: 'application/json',
  body: `${JSON.stringify(value)}\n`,
  ...(headers === undefined ? {} : { headers }),
});
