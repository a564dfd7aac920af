// The commands that the manual shows and this folder does not type, because another test runs them.

/** The commands of some pages that another test runs, because they need more than a host made of namespaces. */
type RunElsewhere = Readonly<{ pages: RegExp; commands: RegExp; why: string }>;

const RUN_ELSEWHERE: readonly RunElsewhere[] = [
  {
    pages: /./,
    commands: /^(?:\w+=\S+ )*npm run test:kubernetes\b/,
    why: 'It is a test itself, and needs a real Kubernetes.',
  },
  {
    pages: /\/(?:KUBERNETES|INSTALL|UPGRADE)\.md$/,
    commands: /(?:^|[ (])(?:helm|kubectl) /,
    why: '`npm run test:kubernetes` runs the chart on a real Kubernetes.',
  },
  {
    pages: /./,
    commands: /^(?:npm ci && )?npm run (?:test:)?package\b/,
    why: "The package's tests build it.",
  },
  {
    pages: /\/(?:INSTALL|UPGRADE)\.md$/,
    commands: /^(?:sudo )?(?:apt|apt-get|dpkg|dnf|rpm|tar|systemctl|ansible-playbook) /,
    why: 'The tests of the package and of the Ansible role install it in containers.',
  },
  {
    pages: /./,
    commands: /^phxsql report$/,
    why: 'report.test.ts runs it on a cluster with planted secrets.',
  },
];

/** @param page a path relative to the root of the checkout */
export function isRunElsewhere(page: string, command: string): boolean {
  return RUN_ELSEWHERE.some(({ pages, commands }) => pages.test(page) && commands.test(command));
}
