/**
 * Keeps the two passwords with which a proof reads another cluster: `phxsql_verify` reads its tables and stored code,
 * and `phxsql_proxy` reads mysql.user. Neither can write. They are sealed with the password of the replication, so
 * that they need no new seal when the own cluster's secret is replaced.
 */
import { INTERNAL_ACCOUNTS, internalPassword } from '../../base/accounts.ts';
import type { Security } from '../../base/topology.ts';
import { sealPassword, unsealPassword } from '../../mysqld/host/connections/sealed-password.ts';
import type { Login } from '../../mysqld/host/connections/source-session.ts';
import type { Source } from '../../mysqld/standby-source.ts';

type Reader = NonNullable<Source['reader']>;

const ACCOUNTS = ['verify', 'proxy'] as const;
export type ReadingAccount = (typeof ACCOUNTS)[number];

export function siteReader(addresses: Readonly<Reader['addresses']>, secret: string, replicaPassword: string): Reader {
  const passwords = ACCOUNTS.map((account) => internalPassword(secret, account));
  return { addresses: [...addresses], sealedPasswords: sealPassword(passwords.join(' '), replicaPassword) };
}

export function readerLogin(site: Source, reader: Reader, security: Security, account: ReadingAccount): Login {
  const replicaPassword = unsealPassword(site.sealedPassword, security).password;
  const passwords = unsealPassword(reader.sealedPasswords, { clusterSecret: replicaPassword }).password.split(' ');
  const { sslMode, sslCa, authority } = site;
  return {
    user: INTERNAL_ACCOUNTS[account],
    password: passwords[ACCOUNTS.indexOf(account)] ?? '',
    sslMode,
    sslCa,
    authority,
  };
}
