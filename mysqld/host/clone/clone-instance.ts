// Runs CLONE INSTANCE, for a re-clone, a backup and the first copy of a standby.

import { internalLogin } from '../../../base/accounts.ts';
import type { Security } from '../../../base/topology.ts';
import { sqlText } from '../../sql-text.ts';
import { adminPortOf, logInAtAdminPort } from '../connections/admin-port.ts';
import { cloneAddress } from './clone-address.ts';

type Address = Readonly<{ host: string; port: number }>;
/** Given `sslCa`, MySQL refuses a donor whose certificate that CA did not issue. It does not check the host name. */
type CloneLogin = Address & Readonly<{ user: string; password: string; usesTls: boolean; sslCa: string }>;

/** Returns the login at another node of the cluster. CLONE gets only one try, so a trial shows what the donor takes. */
export async function loginAtDonor(usual: Address, security: Security): Promise<CloneLogin> {
  const { tls } = security;
  const account = internalLogin(security, 'clone');
  const trial = await logInAtAdminPort(usual, tls, account);
  await trial?.end().catch(() => {});
  return {
    host: usual.host,
    port: trial === null ? usual.port : adminPortOf(usual.port),
    user: account.user,
    password: trial?.config.password ?? account.password,
    usesTls: tls !== null || Boolean(trial?.config.ssl),
    sslCa: tls === null || tls.mysql === null ? '' : tls.mysqlCa,
  };
}

/** Without `into`, the copy replaces the recipient's data. An error may hold the statement, and so the password. */
export async function cloneInstance(
  donor: CloneLogin,
  run: (sql: string, isTheCopy: boolean) => Promise<unknown>,
  into?: string,
): Promise<void> {
  await using address = await cloneAddress(donor);
  const [host, port] = [address.host, Math.floor(address.port)];
  await run(`SET GLOBAL clone_valid_donor_list = ${sqlText(`${host}:${port}`)}`, false);
  if (donor.sslCa !== '') await run(`SET GLOBAL clone_ssl_ca = ${sqlText(donor.sslCa)}`, false);
  const from = `${sqlText(donor.user)}@${sqlText(host)}:${port} IDENTIFIED BY ${sqlText(donor.password)}`;
  const directory = into === undefined ? '' : ` DATA DIRECTORY = ${sqlText(into)}`;
  await run(`CLONE INSTANCE FROM ${from}${directory} REQUIRE ${donor.usesTls ? 'SSL' : 'NO SSL'}`, true);
}
