// Lets a command end while the name server is silent.

/**
 * At its exit, Node waits for every lookup of a host name, and one that has begun cannot be cancelled. So the process
 * replaces itself with a shell that only gives the exit status.
 */
export function abandonLookupsAtExit(): void {
  process.once('exit', (status) => {
    if (!process.getActiveResourcesInfo().includes('GetAddrInfoReqWrap')) return;
    // The listeners that were added later have not run yet.
    for (const listener of process.listeners('exit').filter((each) => !earlier.includes(each))) listener(status);
    process.execve?.('/bin/sh', ['sh', '-c', `exit ${status}`], {});
  });
  const earlier = process.listeners('exit');
}
