import { DataSource, EntitySchema } from 'typeorm';
import type { Ports } from './sequelize.ts';

type Note = { id: number; text: string };

const NOTE = new EntitySchema<Note>({
  name: 'typeorm_note',
  columns: {
    id: { type: Number, primary: true, generated: true },
    text: { type: String },
  },
});

/** Uses TypeORM's own replication: writes go to the read-write port, and reads go to the read-only ports. */
export async function withTypeOrm(ports: Ports): Promise<Readonly<{ written: number; read: number }>> {
  const { host, rw, ro, user, password, database } = ports;
  const at = (port: number) => ({ host, port, username: user, password, database });
  const source = new DataSource({
    type: 'mysql',
    extra: { allowPublicKeyRetrieval: true },
    entities: [NOTE],
    synchronize: true,
    dropSchema: false,
    replication: { master: at(rw), slaves: ro.map(at) },
  });
  await source.initialize();
  try {
    const notes = source.getRepository(NOTE);
    await source.transaction(async (manager) => {
      await manager.getRepository(NOTE).save([{ text: 'one' }, { text: 'two' }]);
    });
    const master = source.createQueryRunner('master');
    const written = await source.createQueryBuilder(NOTE, 'note', master).getCount();
    await master.release();
    let read = -1;
    for (let tries = 0; tries < 200 && read !== written; tries += 1) read = await notes.count().catch(() => -1);
    return { written, read };
  } finally {
    await source.destroy();
  }
}
