/** The change data capture tools under test: how each is installed and started, and how its output is read. */
import { jars, pythonWith, source } from '../install.ts';

/** A row of shop.orders: the number of its writer, and its number among that writer's rows. */
export type Order = Readonly<{ w: number; n: number; fromSnapshot?: boolean }>;

export type Tool = Readonly<{
  name: string;
  /** The short form of the tests runs it too. */
  short?: true;
  /** It begins with a snapshot. The other tools begin at the current position. */
  snapshots?: true;
  /** Returns the command line. The program finds the dump port in DB_PORT, DB_USER and DB_PASSWORD. */
  install: () => Promise<readonly string[]>;
  /** Returns the inserted row that a line of its output reports, if there is one. */
  orderIn: (line: string) => Order | null;
}>;

/** With a hosts file, the JVM never asks a name server. */
const JAVA = ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Djdk.net.hosts.file=/etc/hosts'];

export const TOOLS: readonly Tool[] = [
  {
    name: 'zongji',
    short: true,
    install: async () => [process.execPath, source('cdc/zongji.ts')],
    orderIn: JSON.parse,
  },
  {
    name: 'python-mysql-replication',
    install: async () => [
      ...(await pythonWith('mysql-replication', 'cdc/python/requirements.txt')),
      source('cdc/python/reader.py'),
    ],
    orderIn: JSON.parse,
  },
  {
    name: 'Debezium',
    snapshots: true,
    install: async () => [
      ...JAVA,
      ...['-cp', await jars('debezium', 'cdc/debezium/pom.xml')],
      source('cdc/debezium/Reader.java'),
    ],
    orderIn: (line) => {
      const { after, op } = JSON.parse(line).payload;
      return op === undefined ? null : { ...after, fromSnapshot: op === 'r' };
    },
  },
  {
    name: 'canal',
    install: async () => [
      ...JAVA,
      `-Dlogback.configurationFile=${source('cdc/canal/logback.xml')}`,
      ...['-cp', await jars('canal', 'cdc/canal/pom.xml')],
      source('cdc/canal/Reader.java'),
    ],
    orderIn: JSON.parse,
  },
  {
    name: 'Maxwell',
    install: async () => [
      ...JAVA,
      ...['-cp', await jars('maxwell', 'cdc/maxwell/pom.xml')],
      source('cdc/maxwell/Reader.java'),
    ],
    orderIn: JSON.parse,
  },
];
