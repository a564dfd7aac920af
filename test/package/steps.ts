// Runs the steps of a test of the packages, and says how long each one took.

/** If a step fails, `evidence` is printed first, because the hosts are removed next, and their logs with them. */
export function stepsWith(evidence: () => Promise<string>) {
  return async (title: string, body: () => Promise<void>): Promise<void> => {
    const began = performance.now();
    console.log(`… ${title}`);
    try {
      await body();
    } catch (error) {
      console.log(await evidence().catch(() => 'The logs cannot be read.'));
      throw error;
    }
    console.log(`ok (${Math.round((performance.now() - began) / 1000)} s)`);
  };
}
