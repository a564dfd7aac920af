import { type NodeConfig, readNodeConfig } from '../../config/config.ts';
import { readLivePids } from '../../observe/pids/pids-file.ts';
import { environmentOf } from '../../observe/pids/processes.ts';

/**
 * Reads a node's configuration with the node's own environment, which is that of its service or of the shell that
 * started it. Commands use this to judge what a running node has, or would restart with.
 */
export const readConfigOfNode = (file: string): NodeConfig => readNodeConfig(file, environmentOfNode(file));

/**
 * Falls back to our environment if the node is not running or belongs to another user. @throws PhxError CONFIG_INVALID
 */
export function environmentOfNode(file: string): NodeJS.ProcessEnv {
  const { supervisor } = readLivePids(readNodeConfig(file).dataDir);
  return (supervisor === null ? null : environmentOf(supervisor)) ?? process.env;
}
