/** A source for the tests of a standby cluster. */
import type { Source } from '../../../../mysqld/standby-source.ts';

export const SOURCE: Source = {
  kind: 'mysql',
  addresses: [{ host: 'old.example.com', port: 3306 }],
  user: 'mover',
  sealedPassword: 'sealed',
  sslMode: 'REQUIRED',
  sslCa: '',
  promoting: false,
};
