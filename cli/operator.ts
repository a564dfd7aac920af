/** Names the person who runs a command, for the journal. */
import { hostname, userInfo } from 'node:os';

export function operator(): Readonly<{ user: string; host: string }> {
  let account = `uid ${process.getuid?.()}`;
  try {
    account = userInfo().username;
  } catch {
    // A container's user may have no name.
  }
  const { SUDO_USER } = process.env;
  return { user: SUDO_USER && SUDO_USER !== account ? `${SUDO_USER} (as ${account})` : account, host: hostname() };
}
