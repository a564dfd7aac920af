// Gives mysqld a folder of error messages in which the English ones name our remedies (mysqld/settings/error-messages.ts).

import { glob, mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { withRemedies } from '../../settings/error-messages.ts';

const FILE = 'errmsg.sys';

/** Derives it from the installed server's own folder, which an upgrade may have changed. It throws at any doubt. */
export async function writeMessagesFolder(original: string, folder: string): Promise<void> {
  const english = withRemedies(await readFile(join(original, 'english', FILE)));
  if (english === null) throw new Error(`the format of ${FILE} in ${original} is not known`);
  await rm(folder, { recursive: true, force: true });
  await mkdir(join(folder, 'english'), { recursive: true });
  await writeFile(join(folder, 'english', FILE), english);
  for await (const file of glob(`*/${FILE}`, { cwd: original })) {
    const language = dirname(file);
    if (language !== 'english') await symlink(join(original, language), join(folder, language));
  }
}
