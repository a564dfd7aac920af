import { readLivePids } from '../process/pids-file.ts';
import { environmentOf } from '../process/processes.ts';
import { type NodeConfig, readNodeConfig } from './config.ts';

/**
 * Settings come from the environment, too, and a node has its own: that of a service, or of the shell that started the cluster. Commands
 * that judge what a running node has, or would begin with, look at that one.
 */
export const readConfigOfNode = (file: string): NodeConfig => readNodeConfig(file, environmentOfNode(file));

/** Ours where the node does not run, or is somebody else's. @throws PhxError CONFIG_INVALID */
export function environmentOfNode(file: string): NodeJS.ProcessEnv {
  const { supervisor } = readLivePids(readNodeConfig(file).dataDir);
  return (supervisor === null ? null : environmentOf(supervisor)) ?? process.env;
}
