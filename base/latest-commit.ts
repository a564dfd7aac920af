// Says what the log's time of the last commit means, for the log's state and for the agent that reads it.

/** From log version 5 on, `lastCommitAt` is the latest time at which any master has committed. */
export const keepsLatestCommit = ({ logVersion = 0 }: Readonly<{ logVersion?: number | undefined }>): boolean =>
  logVersion >= 5;
