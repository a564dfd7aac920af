/** The [server] section: what each node sets up in its MySQL and that no my.cnf can express. */

import { totalmem } from 'node:os';
import * as z from 'zod';
import type { ServerSettings } from '../mysqld/objects/server-objects.ts';
import { parseSize } from './input/units.ts';
import { RELOADABLE } from './reloadable.ts';

/** A smaller size is a mistake in the unit. */
const MEMORY_BYTES_MIN = 512 * 2 ** 20;

const component = z
  .string()
  .regex(/^(?!component_)\w{1,64}$/, 'expected a name such as "validate_password", without "component_" or "file://"');
const resourceGroup = z
  .string()
  .regex(
    /^\w{1,64}( VCPU ?= ?\d+(-\d+)?(, ?\d+(-\d+)?)*)?( THREAD_PRIORITY ?= ?\d+)?$/i,
    'expected a name and its attributes, such as "batch VCPU = 2-3 THREAD_PRIORITY = 10"',
  );

export const serverSchema = z.strictObject({
  memory: z
    .string()
    .refine(
      (text) => text === 'auto' || (parseSize(text) ?? 0) >= MEMORY_BYTES_MIN,
      'expected "auto", or a size of at least 512M, such as "32G"',
    )
    .optional()
    .describe(
      'The memory of this node, from which it sizes the buffer pool and the redo log unless [mysqld] sets them: a size such as "32G", or "auto" for all memory of its host or container. The redo log gets at most 5 % of the disk, but at least 128 MiB. Without this setting the buffer pool has 128 MiB.',
    ),
  cpu_priority: z
    .enum(['auto', 'lower', 'off'])
    .default('auto')
    .describe(
      "What the node does when queries leave too little processor time for the processes that vote and keep the lease. With auto, the node raises their priority if it may, as under our systemd unit or as root. In our image it lowers mysqld's instead. With lower, it lowers mysqld's wherever it runs, which suits only a container or a machine where nothing else runs. Under a CPU limit, both also keep one core free of mysqld. With off, all processes keep the priority and the cores that the node was started with.",
    ),
  components: z
    .array(component)
    .default([])
    .describe(
      'MySQL components to install when mysqld starts, such as "validate_password". From MySQL 9.6 on, "classic_hashing" is installed as well, for MD5() and SHA1().',
    ),
  uninstall_components: z
    .array(component)
    .default([])
    .describe('Components to remove when mysqld starts. This overrides `components` and the default.'),
  resource_groups: z
    .array(resourceGroup)
    .default([])
    .describe('User resource groups to create when mysqld starts, such as "batch VCPU = 2-3 THREAD_PRIORITY = 10".'),
  check_upgrade: z
    .boolean()
    .default(true)
    .describe(
      'A node that finds a newer MySQL series first tries it on a copy of its definitions, and does not start if objects would become unreadable. false: it upgrades its data without that trial.',
    ),
  privileged_accounts: z
    .array(z.string().regex(/^[^,]+$/, 'expected one account, such as "dba" or "dba@%"'))
    .default([])
    .describe(
      'The accounts and roles that may hold privileges which bypass the log, such as ["dba@%"]. A name without a host stands for all hosts. The master revokes such a privilege from any other account that gets it.',
    )
    .register(RELOADABLE),
  refuse_writes_when_full: z
    .boolean()
    .default(true)
    .describe(
      'The master refuses writes while its disk, or those that a majority needs, are nearly full. With false it takes writes until nodes fail.',
    )
    .register(RELOADABLE),
  partial_revokes: z
    .boolean()
    .default(false)
    .describe(
      'Read only when a cluster is created or adopted. true: privileges can be revoked for single schemas, root cannot write schema mysql, and `_` and `%` in a GRANT are no wildcards.',
    ),
});

export type CpuPriority = z.infer<typeof serverSchema>['cpu_priority'];

export const serverSettingsOf = (raw: z.infer<typeof serverSchema>): ServerSettings => ({
  components: raw.components,
  uninstallComponents: raw.uninstall_components,
  resourceGroups: raw.resource_groups,
  partialRevokes: raw.partial_revokes,
});

/** The memory of this machine, or the limit of our container or service if that is less. */
export const hostMemoryBytes = (): number => Math.min(totalmem(), process.constrainedMemory() || Infinity);

export function memoryBytesOf({ memory }: z.infer<typeof serverSchema>): number | null {
  if (memory === undefined) return null;
  return memory === 'auto' ? hostMemoryBytes() : parseSize(memory);
}
