/** Generates the manual page phxsql(1) from the help texts of the commands, which docs/CLI.md collects. */

const FILES: Readonly<Record<string, string>> = {
  '/etc/phxsql': "The node's configuration, secret and certificates, which phxsql init --hosts creates.",
  '/var/lib/phxsql': "The node's data. Removing or purging the package leaves it in place.",
  '/var/lib/phxsql/log': "The logs of the node's processes and of mysqld, which the node rotates at 32 MiB.",
  '/usr/share/doc/phxsql': 'The manual, the Ansible role, alert rules and other examples.',
};

export function manPage(commandsPage: string, version: string): string {
  const [program, ...commands] = [...commandsPage.matchAll(/^## (phxsql.*)\n\n```\n([\s\S]*?)\n```$/gm)];
  if (program?.[1] !== 'phxsql') throw new Error('docs/CLI.md does not begin with the help of phxsql.');
  return [
    `.TH PHXSQL 1 "" "PhxSQL ${version}" "PhxSQL"`,
    '.SH NAME',
    'phxsql \\- run and manage a high-availability cluster of MySQL servers',
    '.SH DESCRIPTION',
    verbatim(program[2] ?? ''),
    '.SH COMMANDS',
    ...commands.flatMap(([, name = '', help = '']) => [`.SS ${escaped(name)}`, verbatim(help)]),
    '.SH FILES',
    ...Object.entries(FILES).flatMap(([path, what]) => ['.TP', `.I ${path}`, escaped(what)]),
    '.SH SEE ALSO',
    'mysqld(8), systemctl(1)',
    '',
  ].join('\n');
}

const verbatim = (text: string): string => `.nf\n${escaped(text)}\n.fi`;

/** roff would turn hyphens and quotes into typographic ones, and take a line that begins with a dot for a request. */
const escaped = (text: string): string =>
  text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replaceAll("'", '\\(aq')
    .replaceAll('`', '\\(ga')
    .replaceAll(/^\./gm, '\\&.');
