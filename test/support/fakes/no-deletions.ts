import type { BinlogDeletions } from '../../../mysqld/mysqld-server.ts';

/** For models of mysqld whose binlog files nobody deletes. */
export const NO_DELETIONS: BinlogDeletions = {
  isEndLost: async () => false,
  objectionToStart: async () => null,
  pruneIndex: async () => 0,
  guardCurrentFile: async () => 'present',
  restoreNames: async () => {},
};
