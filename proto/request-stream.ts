// The client side of the gRPC stream that carries frequent requests to binlogsvr.

import { type ErrorCode, PhxError } from '../base/errors.ts';
import type { TransactionState } from '../base/messages/drain.ts';
import type { AgentReport, Drained, LeaseReply, Outcome, View } from './binlogsvr-types.ts';
import { fromServiceError } from './rpc-errors.ts';

/** The kinds of requests, and below them their responses. */
export type Asked = Readonly<{
  report: AgentReport;
  renew: Readonly<{ epoch: number }>;
  lease: Readonly<{ proxiesOf?: number }>;
  position: object;
  drained: Drained;
  sessionStates: Readonly<{ ids: readonly number[] }>;
}>;
export type Answered = Readonly<{
  report: View;
  renew: Outcome;
  lease: LeaseReply;
  position: Readonly<{ gtidSet: string }>;
  drained: object;
  sessionStates: Readonly<{ states: readonly TransactionState[] }>;
}>;
type Numbered = Readonly<{ number: number }>;
export type Question = Numbered &
  Readonly<{ timeoutMs: number; alive?: Pick<AgentReport, 'gtidExecuted'> }> &
  Partial<Asked>;
export type Answer = Numbered & Readonly<{ code: string; reason: string }> & Partial<Answered>;

export type AskCall = {
  write(question: Question): boolean;
  cancel(): void;
  on(event: 'data', listener: (answer: Answer) => void): unknown;
  on(event: 'error', listener: (error: Error) => void): unknown;
  on(event: 'end', listener: () => void): unknown;
};
type Waiting = Readonly<{ what: keyof Asked; settle: (answer: Answer) => void; fail: (error: PhxError) => void }>;

/**
 * Sends frequent requests over one stream. A separate call costs both ends three times as much, which would be most of
 * the work of an idle node. The stream is opened by the first request, and by the next one after it breaks.
 */
export class RequestStream {
  readonly #address: string;
  readonly #open: () => AskCall;
  readonly #waiting = new Map<number, Waiting>();
  #call: AskCall | null = null;
  #number = 0;
  #wantsReport: () => void = () => {};

  constructor(address: string, open: () => AskCall) {
    this.#address = address;
    this.#open = open;
  }

  /** @throws PhxError with the same codes as a separate call */
  ask<What extends keyof Asked>(what: What, of: Asked[What], timeoutMs: number): Promise<Answered[What]> {
    return new Promise((resolve, reject) => {
      this.#number = (this.#number % 0xffff_ffff) + 1;
      const number = this.#number;
      const over = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(number);
      };
      const fail = (error: PhxError): void => {
        over();
        reject(error);
      };
      const timer = setTimeout(
        () => fail(new PhxError('TIMEOUT', `${what} at ${this.#address}: no answer within ${timeoutMs} ms`)),
        timeoutMs,
      );
      const settle = (answer: Answer): void => {
        over();
        if (answer.code === '') resolve(answer[what] as Answered[What]);
        else reject(new PhxError(answer.code as ErrorCode, `${what} at ${this.#address}: ${answer.reason}`));
      };
      this.#waiting.set(number, { what, settle, fail });
      this.#call ??= this.#begin();
      this.#call.write({ number, timeoutMs, [what]: of });
    });
  }

  /** See BinlogsvrClient.signOfLife. */
  signOfLife(gtidExecuted: string, wantsReport: () => void): void {
    this.#wantsReport = wantsReport;
    if (this.#call === null) wantsReport();
    else this.#call.write({ number: 0, timeoutMs: 0, alive: { gtidExecuted } });
  }

  close(): void {
    const call = this.#call;
    this.#ended(call, new PhxError('CANCELLED', 'the client was closed'));
    call?.cancel();
  }

  #begin(): AskCall {
    const call = this.#open();
    call.on('data', (answer) => {
      if (answer.number === 0) this.#wantsReport();
      else this.#waiting.get(answer.number)?.settle(answer);
    });
    call.on('error', (error) => this.#ended(call, error));
    call.on('end', () => this.#ended(call, new PhxError('UNAVAILABLE', 'the server ended the stream')));
    return call;
  }

  #ended(call: AskCall | null, error: Error): void {
    if (call === null || this.#call !== call) return;
    this.#call = null;
    for (const { what, fail } of [...this.#waiting.values()]) {
      fail(fromServiceError(error, `${what} at ${this.#address}`));
    }
  }
}
