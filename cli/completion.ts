import type { Command } from 'commander';

// This file generates the shell completion scripts.

/** The words that lead to a command, and the words that may follow it. */
type Node = Readonly<{ path: string; words: readonly string[] }>;
export const SHELLS = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof SHELLS)[number];

function nodesOf(command: Command, path: string): readonly Node[] {
  const options = command.options.filter(({ hidden }) => !hidden).map(({ long }) => long ?? '');
  const choices = command.registeredArguments.flatMap(({ argChoices = [] }) => argChoices);
  const words = [
    ...command.commands.map((child) => child.name()),
    ...choices,
    ...options,
    ...(path === '' ? [] : ['--verbose']),
    '--help',
  ];
  return [{ path, words }, ...command.commands.flatMap((child) => nodesOf(child, `${path} ${child.name()}`.trim()))];
}

/** Generates a shell completion script from the program, so that it knows every command and option. */
export function completionScript(program: Command, shell: Shell): string {
  const nodes = nodesOf(program, '');
  switch (shell) {
    case 'bash':
      return bash(nodes);
    case 'zsh':
      return `autoload -U +X bashcompinit && bashcompinit\n${bash(nodes)}`;
    case 'fish':
      return fish(nodes);
  }
}

/** The longest known command among the words before the cursor decides. An option that takes a file completes files. */
function bash(nodes: readonly Node[]): string {
  const cases = nodes.map(({ path, words }) => `    '${path}') words='${words.join(' ')}' ;;`).join('\n');
  const paths = nodes.map(({ path }) => `'${path}'`).join('|');
  return `_phxsql() {
  local path='' word words='' i current="\${COMP_WORDS[COMP_CWORD]}" before="\${COMP_WORDS[COMP_CWORD-1]}"
  case "$before" in
    --config|--settings) COMPREPLY=($(compgen -f -- "$current")); return ;;
    --dir|--out|--datadir) COMPREPLY=($(compgen -d -- "$current")); return ;;
  esac
  for ((i = 1; i < COMP_CWORD; i++)); do
    word="\${path:+$path }\${COMP_WORDS[i]}"
    case "$word" in ${paths}) path="$word" ;; esac
  done
  case "$path" in
${cases}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _phxsql phxsql
`;
}

function fish(nodes: readonly Node[]): string {
  const lines = nodes.flatMap(({ path, words }) => {
    const seen = path === '' ? [] : path.split(' ').map((word) => `__fish_seen_subcommand_from ${word}`);
    const known = words.filter((word) => !word.startsWith('-'));
    const none = known.length === 0 ? [] : [`not __fish_seen_subcommand_from ${known.join(' ')}`];
    const subcommands = known.map(
      (word) => `complete -c phxsql -f -n '${[...seen, ...none].join('; and ')}' -a ${word}`,
    );
    const options = words
      .filter((word) => word.startsWith('--'))
      .map(
        (word) => `complete -c phxsql ${seen.length === 0 ? '' : `-n '${seen.join('; and ')}' `}-l ${word.slice(2)}`,
      );
    return [...subcommands, ...options];
  });
  return `${lines.join('\n')}\n`;
}
