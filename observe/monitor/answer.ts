/** A response of the HTTP port, independent of the server that sends it. */
export type HttpResponse = Readonly<{
  code: number;
  type: string;
  body: string | Buffer;
  headers?: Readonly<Record<string, string>>;
}>;

/** A request to the HTTP port, with the parts that the routes use. */
export type HttpRequest = Readonly<{
  method: string;
  path: string;
  query: URLSearchParams;
  authorization: string | undefined;
  /** The client's address. */
  address?: string | undefined;
  /** The Host header. */
  host?: string | undefined;
  /** The request came unencrypted, although the port also accepts TLS. */
  shouldUseTls?: boolean;
  body: string;
}>;

export const json = (code: number, value: unknown, headers?: Readonly<Record<string, string>>): HttpResponse => ({
  code,
  type: 'application/json',
  body: `${JSON.stringify(value)}\n`,
  ...(headers === undefined ? {} : { headers }),
});
