// The members of MysqldServer that the simulator and the scripts have in common.

import type {
  HistoryNote,
  LastCommitNote,
  MysqldServer,
  MysqldStartup,
  SkippedNote,
  StandbyHost,
} from '../../../mysqld/mysqld-server.ts';

/** The small files that the agent keeps in the data directory. */
export type NoteName =
  'executed' | 'history' | 'last commit' | 'lost GTIDs' | 'skipped' | 'unlogged' | 'errant' | 'reason';

function noStandby(): never {
  throw new Error('the scripted mysqld cannot be the master of a standby cluster');
}

/**
 * A server with default settings that was never upgraded, and has no certificates, no scheduled events and no source to
 * follow. The subclass stores the agent's notes.
 */
export abstract class PlainServer {
  /** Returns '' if there is no such note. */
  protected abstract readNote(name: NoteName): Promise<string>;
  protected abstract writeNote(name: NoteName, text: string): Promise<void>;
  /** Returns the newest GTID of the server's own UUID that the redo log shows as committed, or ''. */
  protected abstract lastCommitInRedoLog(): Promise<string>;

  readonly lastCommit: LastCommitNote = {
    note: async () => {
      const gtid = await this.lastCommitInRedoLog();
      if (gtid !== '') await this.writeNote('last commit', gtid);
    },
    noted: () => this.readNote('last commit'),
    forget: () => this.writeNote('last commit', ''),
    warn: (text) => this.writeNote('lost GTIDs', text),
    warning: () => this.readNote('lost GTIDs'),
  };

  readonly skipped: Omit<SkippedNote, 'gtids'> & { gtids: string } = {
    gtids: '',
    load: async () => {
      this.skipped.gtids = await this.readNote('skipped');
      return this.skipped.gtids;
    },
    save: async (gtids) => {
      await this.writeNote('skipped', gtids);
      this.skipped.gtids = gtids;
    },
  };

  readonly history: Omit<HistoryNote, 'text'> & { text: string } = {
    text: '',
    load: async () => {
      this.history.text = await this.readNote('history');
      return this.history.text;
    },
    save: async (text) => {
      await this.writeNote('history', text);
      this.history.text = text;
    },
  };

  /** No page is ever corrupt. */
  readonly damage: MysqldServer['damage'] = { update: async (change) => (await change?.([])) ?? [] };

  readonly relayLog: MysqldServer['relayLog'] = {
    inspect: async () => './relay.000002',
    mayHaveGap: async () => false,
  };
  readonly unlogged: MysqldServer['unlogged'] = {
    read: async () => {
      const why = await this.readNote('unlogged');
      return why === '' ? null : { why, at: 1, file: '/sim/mysql/unlogged' };
    },
    write: (why) => this.writeNote('unlogged', why),
    remove: () => this.writeNote('unlogged', ''),
    noteErrant: (gtids) => this.writeNote('errant', gtids),
    errantSetAside: async () => [],
  };

  readonly startup: MysqldStartup = {
    partialRevokes: false,
    masterSettings: [],
    loginFailed: () => {},
    finish: async () => {},
    warnings: async () => [],
  };

  readonly standby: StandbyHost = {
    fromLog: async () => null,
    forgetFromLog: async () => {},
    connect: noStandby,
    seal: noStandby,
    unseal: noStandby,
    writeAuthority: noStandby,
    noteFromLog: noStandby,
    inspectRelayLog: noStandby,
    copyRelayLog: noStandby,
  };

  readonly checkedVersion: MysqldServer['checkedVersion'] = { isCurrent: async () => true, save: async () => {} };

  note(gtids: string): Promise<void> {
    return this.writeNote('executed', gtids);
  }

  noted(): Promise<string> {
    return this.readNote('executed');
  }

  async complaint(): Promise<string> {
    return '';
  }

  async tryEmpty(): Promise<void> {}

  async unwanted(): Promise<boolean> {
    return false;
  }

  async disks(): ReturnType<MysqldServer['disks']> {
    return [];
  }

  async diskWrites(): Promise<number | null> {
    return null;
  }

  async writeAuthorities(): Promise<void> {}

  async certificateStamp(): Promise<string> {
    return '';
  }
}
