import type { MysqlInstall } from '../base/mysql-install.ts';

/** Returns mysqld's command line. --defaults-file must come first, or mysqld ignores it. */
export function mysqldCommand(
  install: MysqlInstall,
  defaultsFile: string,
  extra: readonly string[] = [],
): Readonly<{ file: string; args: readonly string[] }> {
  const [file, ...args] = [...install.command, `--defaults-file=${defaultsFile}`, ...install.baseArgs, ...extra];
  return { file: file as string, args };
}

/** Returns mysqld's environment. With a parent pid in it RESTART would work, but restarts must go through the agent. */
export function mysqldEnv(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const { MYSQLD_PARENT_PID: _, MYSQLD_RESTART_EXIT: __, NOTIFY_SOCKET: ___, MYSQL_GROUP_SUFFIX: ____, ...rest } = env;
  return rest;
}
