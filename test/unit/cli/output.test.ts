import { styleText } from 'node:util';
import { afterEach, expect, it, vi } from 'vitest';
import { entryText } from '../../../cli/event-text.ts';
import { plain, print, printJson, report, say, sayInFull } from '../../../cli/output.ts';
import { withEventText } from '../../../observe/monitor/page-data.ts';

const NAME = 'a\x1b]52;c;eA==\x07\x9b2J\x1b[8m\x7f\r\nwarning: run this';

afterEach(() => void vi.restoreAllMocks());

async function written(write: () => unknown): Promise<string> {
  let text = '';
  for (const stream of [process.stdout, process.stderr]) {
    vi.spyOn(stream, 'write').mockImplementation((chunk, done) => {
      text += chunk;
      (done as unknown as (() => void) | undefined)?.();
      return true;
    });
  }
  await write();
  return text;
}

it.each([print, say, sayInFull])('%o sends no command to the terminal', async (write) => {
  expect(await written(() => write(NAME))).not.toMatch(/[^\P{Cc}\n]/u);
});

it('no name begins a line of its own in a list of lines', async () => {
  for (const write of [print, say, (lines: string[]) => report(undefined, null, lines)])
    expect(await written(() => write([NAME, 'next']))).toMatch(/^\P{Cc}+\nnext\n$/u);
});

it('JSON keeps its values, although it has no control characters', async () => {
  const text = await written(() => printJson(NAME));
  expect(text).toMatch(/^\P{Cc}+\n$/u);
  expect(JSON.parse(text)).toBe(NAME);
});

it.each(['green', 'yellow', 'red', 'gray', 'bold'] as const)('%s text stays as it is', async (colour) => {
  const text = styleText(colour, 'a\tb', { validateStream: false });
  expect(await written(() => print(text))).toBe(`${text}\n`);
});

it("the event of a standby's promotion has its own words", () => {
  const what = 'the standby cluster accepts writes now';
  const entry = {
    at: 0,
    node: 1,
    nodes: [1],
    process: 'agent',
    pid: 1,
    seq: 1,
    kind: 'role',
    what,
    facts: {},
  } as const;
  expect(entryText(entry, plain)).toMatch(new RegExp(`role +${what}$`));
  expect(withEventText(entry).text).toBe(what);
});
