// Lists the agent's background work apart from the safety checks (safety-checks.ts).

import type { AgentReport } from '../../proto/binlogsvr-types.ts';
import { isServing, type TaskContext } from '../shared/context.ts';
import { AccountGuard } from './account-guard.ts';
import { ActivityWatch } from './activity.ts';
import { ApplierWatch } from './applier-watch.ts';
import { ConnectionWatch } from './connections.ts';
import { CertificateReload, PasswordRotation } from './credentials.ts';
import { EventKeeper } from './event-keeper.ts';
import { ExecutedNote } from './executed-note.ts';
import { ObjectCheck } from './object-check.ts';
import { PrivilegeGuard } from './privilege-guard.ts';
import { MasterDdlWatch, StageConsumer } from './running-ddl.ts';
import { SetupWarnings } from './setup-warnings.ts';
import { TableSurvey } from './table-survey.ts';
import type { Task, Work } from './task.ts';
import { UnloggedWatch } from './unlogged.ts';

type Findings = Required<Pick<AgentReport, 'activity' | 'ddl' | 'dataBytes' | 'unreadable' | 'checksObjects'>>;

/** Chooses the next task while the node is a master or a replica, and collects what the tasks have found. */
export class Housekeeping {
  readonly #context: TaskContext;
  readonly applier: ApplierWatch;
  readonly unlogged: UnloggedWatch;
  readonly #tables: TableSurvey;
  readonly #masterDdl: MasterDdlWatch;
  readonly #activity: ActivityWatch;
  readonly #objects: ObjectCheck;
  /** Of the tasks that are due, the first one runs. */
  readonly #tasks: readonly Task[];

  constructor(context: TaskContext) {
    this.#context = context;
    this.applier = new ApplierWatch(context);
    this.unlogged = new UnloggedWatch(context);
    this.#tables = new TableSurvey(context);
    this.#masterDdl = new MasterDdlWatch(context);
    this.#activity = new ActivityWatch(context);
    this.#objects = new ObjectCheck(context);
    this.#tasks = [
      this.applier,
      new EventKeeper(context),
      new PrivilegeGuard(context, this.unlogged),
      new PasswordRotation(context),
      this.#tables,
      new StageConsumer(context),
      this.unlogged,
      new ConnectionWatch(context),
      new SetupWarnings(context),
      new ExecutedNote(context),
      new CertificateReload(context),
      this.#masterDdl,
      this.#activity,
      new AccountGuard(context),
      this.#objects,
    ];
  }

  due(): Work | null {
    if (!isServing(this.#context)) return null;
    // A successor is probed so often that all due tasks would run while the clients wait for it.
    if (this.#context.views.view?.membership?.takesOver) return this.applier.due();
    for (const task of this.#tasks) {
      const work = task.due();
      if (work !== null) return work;
    }
    return null;
  }

  get warnings(): readonly string[] {
    return this.#tasks.flatMap(({ warnings = [] }) => warnings).filter((warning) => warning !== '');
  }

  /** The fields of the agent's report that the tasks fill in. */
  get findings(): Findings {
    return {
      activity: this.#activity.notes,
      ddl: this.applier.ddl ?? this.#masterDdl.ddl,
      dataBytes: this.#tables.dataBytes,
      unreadable: this.#objects.unreadable,
      checksObjects: this.#objects.isRunning,
    };
  }
}
