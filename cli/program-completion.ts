import { Argument, type Command } from 'commander';
import { completionScript, SHELLS, type Shell } from './completion.ts';

// Declares `phxsql completion`.

export function addCompletionCommand(program: Command): void {
  program
    .command('completion')
    .description('print a shell completion script')
    .addArgument(new Argument('<shell>').choices([...SHELLS]))
    .addHelpText(
      'after',
      `
Examples:
  phxsql completion bash > /etc/bash_completion.d/phxsql
  phxsql completion zsh >> ~/.zshrc
  phxsql completion fish > ~/.config/fish/completions/phxsql.fish
`,
    )
    .action((shell: Shell) => void process.stdout.write(completionScript(program, shell)));
}
