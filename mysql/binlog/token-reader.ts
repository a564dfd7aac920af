/** Steps through the tokens of a logged statement. The replicated state depends on it (event-statement.ts). */
import type { Token } from './statement-tokens.ts';

export type QualifiedName = Readonly<{ schema: string; name: string }>;

export class TokenReader {
  /** The token that has not been taken yet, or null at the end. */
  next: Token | null = null;
  readonly #tokens: Iterator<Token>;
  readonly #schema: string;

  /** `schema` is the session's default. */
  constructor(tokens: Iterator<Token>, schema: string) {
    this.#tokens = tokens;
    this.#schema = schema;
    this.take();
  }

  /** Takes IF EXISTS or IF NOT EXISTS. */
  ifExists(): boolean {
    if (!this.skip('IF')) return false;
    this.skip('NOT');
    return this.skip('EXISTS');
  }

  name(): QualifiedName | null {
    const first = this.identifier();
    if (first === null) return null;
    if (!this.sign('.')) return { schema: this.#schema, name: first };
    const second = this.identifier();
    return second === null ? null : { schema: first, name: second };
  }

  identifier(): string | null {
    const token = this.next;
    if (token === null || token.kind === 'sign') return null;
    this.take();
    return token.text;
  }

  skip(word: string): boolean {
    if (this.next?.kind !== 'word' || this.next.text.toUpperCase() !== word) return false;
    this.take();
    return true;
  }

  sign(sign: string): boolean {
    if (this.next?.kind !== 'sign' || this.next.text !== sign) return false;
    this.take();
    return true;
  }

  take(): void {
    const { value, done } = this.#tokens.next();
    this.next = done ? null : value;
  }
}
