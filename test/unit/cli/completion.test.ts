import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { completionScript } from '../../../cli/completion.ts';
import { buildProgram } from '../../../cli/program.ts';

const script = completionScript(buildProgram(), 'bash');

/** What bash offers for the last of `words`. */
function offered(...words: string[]): readonly string[] {
  const given = ['phxsql', ...words].map((word) => `'${word}'`).join(' ');
  const run = `${script}\nCOMP_WORDS=(${given}); COMP_CWORD=${words.length}; _phxsql; printf '%s\\n' "\${COMPREPLY[@]}"`;
  return execFileSync('bash', ['--norc', '-c', run], { encoding: 'utf8' })
    .split('\n')
    .filter((word) => word !== '');
}

describe('completion in bash', () => {
  it('offers the commands that begin with the typed text', () => {
    expect(offered('')).toEqual(expect.arrayContaining(['status', 'member', 'verify', 'cluster']));
    expect(offered('')).not.toContain('internal');
    expect(offered('sw')).toEqual(['switchover', 'swap']);
  });

  it('offers subcommands after options and arguments', () => {
    expect(offered('member', '')).toEqual(expect.arrayContaining(['add', 'remove', 'replace', 'set', 'list']));
    expect(offered('member', 'add', '--e')).toEqual(['--election']);
    expect(offered('log', 'level', 'debug', '--no')).toEqual(['--node']);
    expect(offered('completion', '')).toEqual(expect.arrayContaining(['bash', 'zsh', 'fish']));
  });

  it('offers file names where an argument is a file', () => {
    expect(offered('status', '--config', '/etc/host')).toContain('/etc/hosts');
  });
});

it('fish and zsh know every command and option, too', () => {
  const fish = completionScript(buildProgram(), 'fish');
  expect(fish).toContain(
    "complete -c phxsql -n '__fish_seen_subcommand_from member; and __fish_seen_subcommand_from add' -l election",
  );
  expect(completionScript(buildProgram(), 'zsh')).toContain('bashcompinit');
});
