// Queries the state of a Docker container.

import { getContainerRuntimeClient } from 'testcontainers';

/** `status` is running, paused, exited and so on. `pid` is the host's pid of its first process, or null. */
export type ContainerState = Readonly<{ status: string; running: boolean; pid: number | null }>;

/**
 * Uses Docker's socket directly. The state is polled, and running `docker inspect` each time would take a tenth of the
 * machine from the cluster under test.
 * @throws if there is no such container
 */
export async function stateOf(name: string): Promise<ContainerState> {
  const { container } = await getContainerRuntimeClient();
  const { Status, Running, Pid } = (await container.inspect(container.getById(name))).State;
  return { status: Status, running: Running, pid: Pid > 0 ? Pid : null };
}
