import { expect, it } from 'vitest';
import { otherVolumeOf } from '../../../../cli/container/mounted-options.ts';

const MOUNTS = `1 0 0:1 / / rw - overlay overlay rw
2 1 8:0 /volumes/a /var/lib/phxsql rw master:1 - ext4 /dev/sda rw
3 1 8:0 /volumes/b /my\\040data rw master:1 - ext4 /dev/sda rw
4 1 0:2 / /ram rw - tmpfs tmpfs rw
5 4 0:3 /folder /ram/host rw - tmpfs tmpfs rw
`;

it.each([
  ['/my data', '/my data'],
  ['/my data/mysql/', '/my data'],
  ['/ram/host/mysql', '/ram/host'],
  ['/my database', null],
  ['/var/lib/mysql', null],
  ['/var/lib/phxsql/data', null],
  ['/ram/mysql', null],
])('the datadir %s asks for the volume at %s', (path, volume) => expect(otherVolumeOf(path, MOUNTS)).toBe(volume));
