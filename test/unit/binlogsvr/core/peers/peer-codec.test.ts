import { describe, expect, it } from 'vitest';
import { instanceId } from '../../../../../base/brands.ts';
import { fromWire, toWire, type WireMessage } from '../../../../../binlogsvr/core/peers/peer-codec.ts';
import type { PeerMessage } from '../../../../../binlogsvr/core/peers/peer-transport.ts';
import { B1, B2 } from '../store/log-store-values.ts';
import { decodeMessages, encodeMessage, MESSAGES } from './peer-messages.ts';

const nameOf = (message: PeerMessage): string =>
  message.kind === 'recalled' ? `recalled: ${message.holding.kind}` : message.kind;
const named = MESSAGES.map((message) => [nameOf(message), message] as const);

/** Decodes the bytes, or returns 'refused' if that throws. */
function heard(bytes: Uint8Array): readonly (PeerMessage | null)[] | 'refused' {
  try {
    return decodeMessages(bytes);
  } catch {
    return 'refused';
  }
}

describe('messages between peers', () => {
  it.each(named)('%s arrives as it was sent', (_, message) => {
    expect(decodeMessages(encodeMessage(message))).toEqual([message]);
  });

  it.each(named)('%s cut at any byte is refused, but between two messages', (_, message) => {
    const bytes = encodeMessage(message);
    for (let at = 1; at < bytes.length; at += 1) expect(heard(bytes.subarray(0, at)), `cut at ${at}`).toBe('refused');
    expect(heard(bytes.subarray(0, 0))).toEqual([]);
  });

  it('a prepare asks for parts, without which release 0.5.0 would send a long tail whole', () => {
    expect(toWire({ kind: 'prepare', ballot: B1, from: instanceId(1) })).toMatchObject({
      prepare: { takesParts: true },
    });
  });

  it('what a newer peer says beyond this version is passed over', () => {
    expect(fromWire({})).toBeNull();
    expect(fromWire({ body: 'later', later: { instance: 1 } } as never)).toBeNull();
  });

  it('no flipped bit makes an acceptor say that it holds something else, or nothing', () => {
    const answers = MESSAGES.filter((message) => message.kind === 'recalled');
    let refused = 0;
    for (const sent of answers) {
      const bytes = encodeMessage(sent);
      for (let bit = 0; bit < bytes.length * 8; bit += 1) {
        const damaged = Buffer.from(bytes);
        damaged[bit >> 3] = (damaged[bit >> 3] as number) ^ (1 << (bit & 7));
        const found = heard(damaged);
        if (found === 'refused') refused += 1;
        for (const message of found === 'refused' ? [] : found) {
          if (message?.kind !== 'recalled' || message.holding.kind === 'unknown') continue;
          expect(message, `bit ${bit} of ${nameOf(sent)}`).toEqual(sent);
        }
      }
    }
    expect(refused).toBeGreaterThan(100);
  });

  it('an answer about another instance than its value is refused', () => {
    const wire = toWire({
      kind: 'recalled',
      instance: instanceId(7),
      holding: { kind: 'accepted', ballot: B1, value: Buffer.from('v') },
    });
    const body = { ...(wire.recalled as object), instance: 8 };
    expect(() => fromWire({ body: 'recalled', recalled: body })).toThrow('7 in the answer about 8');
  });
});

const sample = <Kind extends PeerMessage['kind']>(kind: Kind) =>
  MESSAGES.find((message) => message.kind === kind) as Extract<PeerMessage, { kind: Kind }>;

describe('the rarer forms of messages', () => {
  const leaseAge = { epoch: 1, renewal: 2, ageMs: 30, incarnation: 4 };
  const holds = [{ name: 'backup', from: instanceId(2), next: instanceId(5) }];

  it.each<PeerMessage>([
    { ...sample('nack'), reason: 'lease' },
    { ...sample('nack'), reason: 'not-voter' },
    { ...sample('promise'), accepted: [], leaseAge: null },
    { ...sample('promisePart'), more: false, leaseAge: null },
    { ...sample('learned'), leaseAge },
    { ...sample('needs'), executed: instanceId(0) },
    { ...sample('needs'), holds },
    { ...sample('progress'), room: 'short' },
    { ...sample('progress'), room: 'tight' },
    { ...sample('progress'), readersWait: true },
    { ...sample('progress'), heldUp: true },
  ])('$kind arrives as it was sent (case %#)', (message) => {
    expect(decodeMessages(encodeMessage(message))).toStrictEqual([message]);
  });

  it('a nack for a reason that only a newer peer knows is passed over', () => {
    expect(fromWire({ body: 'nack', nack: { ballot: B1, promised: B2, reason: 'later' } })).toBeNull();
  });
});

describe('messages that no peer can have sent', () => {
  const receive = (kind: string, wire: WireMessage) => () => fromWire({ ...wire, body: kind } as WireMessage);
  const refusal = expect.objectContaining({ code: 'PEER_REFUSED' });

  it.each([
    ['prepare', ['ballot', 'from']],
    ['promise', ['ballot', 'chosenUpTo']],
    ['promisePart', ['ballot', 'chosenUpTo', 'from']],
    ['nack', ['ballot', 'promised']],
    ['accept', ['ballot', 'chosenUpTo']],
    ['accepted', ['ballot']],
    ['commit', ['ballot', 'chosenUpTo']],
    ['learn', ['from']],
    ['learned', ['chosenUpTo']],
    ['snapshot', ['index', 'total', 'offset']],
    ['snapshotAsk', ['index', 'offset']],
    ['needs', ['executed']],
    ['successorSays', ['executed']],
    ['progress', ['executed']],
    ['recall', ['instance']],
  ] as const)('%s is refused unless %j are whole numbers', (kind, fields) => {
    for (const field of fields) {
      const withValue = (value: number) => receive(kind, toWire({ ...sample(kind), [field]: value }));
      for (const value of [-1, 0.5, 2 ** 53, Number.NaN])
        expect(withValue(value), `${field} ${value}`).toThrow(refusal);
      expect(withValue(0)).not.toThrow();
    }
  });

  it('a part of a promise without the promise is refused', () => {
    expect(receive('promisePart', { promisePart: { from: 1, more: false } })).toThrow(refusal);
  });

  it.each([
    ['accept', 'entries'],
    ['learned', 'entries'],
    ['promise', 'accepted'],
  ] as const)('%s is refused after any change of its values, their places or their ballots', (kind, field) => {
    const body = toWire(sample(kind))[kind];
    const [first, second] = sample('accept').entries;
    const changes = [{ instance: 9 }, { ballot: B2 }, { value: Buffer.from('other') }, { value: [] }];
    const changed = changes.flatMap((change) => [
      [{ ...first, ...change }, second],
      [first, { ...second, ...change }],
    ]);
    const withEntries = (entries: unknown) => receive(kind, { [kind]: { ...body, [field]: entries } });
    expect(withEntries([first, second])).not.toThrow();
    for (const entries of [...changed, [], [first], [second], [second, first]]) {
      expect(withEntries(entries), JSON.stringify(entries)).toThrow(refusal);
    }
  });
});
