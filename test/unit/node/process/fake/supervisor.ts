import { existsSync } from 'node:fs';
import { systemClock } from '../../../../../base/system/system-clock.ts';
import type { NodeConfig } from '../../../../../config/config.ts';
import { createLogger } from '../../../../../node/logger.ts';
import { DirLock } from '../../../../../node/process/dir-lock.ts';
import { onStopSignals } from '../../../../../node/process/signals.ts';
import { Supervisor } from '../../../../../node/process/supervisor.ts';

/** A supervisor over fake components. Usage: supervisor.ts NODE_DIR EVENTS KEEP_FILE BINLOGSVR_KIND [ASK_EVERY_MS] */
const [, , nodeDir = '', events = '', keepFile = '', binlogsvrKind = 'plain', askEveryMs] = process.argv;
if (askEveryMs !== undefined) process.env['FAKE_ASK_EVERY_MS'] = askEveryMs;
const component = new URL('./component.ts', import.meta.url).pathname;
const fake = (...args: string[]) => ({ file: process.execPath, args: [component, ...args] });

await DirLock.take(nodeDir, () => null);
const config = { cluster: 'fake', http: { enabled: false } } as unknown as NodeConfig;
const supervisor = new Supervisor({
  nodeDir,
  config,
  binlogsvr: fake(binlogsvrKind, events),
  agent: fake('agent', events, keepFile),
  proxies: [fake('proxy', events), fake('proxy', events)],
  // Starting Node.js takes time, so only a test that watches the monitor gets one that reports.
  monitor: existsSync(`${events}.monitor`) ? fake('monitor', events) : { file: '/bin/sleep', args: ['600'] },
  startFeed: (deliver) => {
    deliver({ seq: 42 });
    return { answer: async (question) => ({ answerTo: question }), [Symbol.asyncDispose]: async () => {} };
  },
  clock: systemClock,
  ...(askEveryMs === undefined ? {} : { askEveryMs: Number(askEveryMs) }),
  log: createLogger('supervisor', 1),
});
process.on('message', () => void supervisor.killAll());
onStopSignals(
  () => void supervisor.stop().then(() => process.exit(0)),
  () => void supervisor.killAll().then(() => process.exit(0)),
  () => supervisor.reload(config),
);
supervisor.start();
