import { PhxError } from '../../../base/errors.ts';
import { countOf } from '../../../base/text/wording.ts';
import type { ElectionRule, MemberKind } from '../../../proto/binlogsvr-types.ts';
import type { Goal } from './reach.ts';
import { behindOf, isSettled, memberIn, type Seen, statusIn, unfinished } from './seen.ts';

/** The conditions that the `phxsql member` commands wait for, one for each step. All functions are pure. */

/** The removed node must not be stopped yet, because it may be the only one that knows of the change. */
const UNSETTLED = 'waiting for a majority of the voters to confirm the change';

/** The node is a learner. The cluster accepts a node that joins without being asked to. */
export function joined(node: number, hint: string): Goal {
  return {
    what: `node ${node} joins`,
    change: null,
    hint,
    missing: (seen) => {
      refuseRemoved(seen, node);
      return memberIn(seen, node) === undefined ? unfinished(seen, node, 'learner') || 'has not been accepted yet' : '';
    },
  };
}

/** The node gets its vote when it has caught up. A learner needs no further change. */
export function added(node: number, kind: MemberKind, election: ElectionRule, hint: string): Goal {
  return {
    what: `add node ${node}`,
    change: kind === 'learner' ? null : { change: 'add', node, kind, election },
    hint,
    missing: (seen) => {
      const now = memberIn(seen, node);
      if (now?.kind === kind) return '';
      if (now !== undefined && now.kind !== 'learner') {
        throw new PhxError('MEMBER_REFUSED', `Cannot add node ${node} as a ${kind}: it is a ${now.kind} already.`, {
          hint: 'Remove it first, then add a node with an empty data directory.',
        });
      }
      const left = behindOf(seen, node)?.log;
      if (left === undefined) return 'does not answer';
      return left === 0 ? `becoming a ${kind}` : `is catching up: its log lacks ${countOf(left, 'entry', 'entries')}`;
    },
  };
}

/** The node votes, and its MySQL replicates. */
export function serving(node: number, kind: MemberKind, hint: string): Goal {
  return { what: `node ${node}`, change: null, hint, missing: (seen) => unfinished(seen, node, kind) };
}

export function removed(node: number, hint: string): Goal {
  return {
    what: `remove node ${node}`,
    change: { change: 'remove', node },
    hint,
    missing: (seen) => {
      if (seen.members.length > 0 && memberIn(seen, node) === undefined) return isSettled(seen) ? '' : UNSETTLED;
      const master = isMaster(seen, node);
      return master ? 'it is the master, so it switches over first' : 'waiting for the master to make the change';
    },
  };
}

/** While `node` is alive its data is a copy that counts, so `by` needs a copy of its own before it replaces `node`. */
export function copied(node: number, by: number, kind: MemberKind, hint: string): Goal {
  return {
    what: `node ${by}`,
    change: null,
    hint,
    missing: (seen) => {
      const counts = kind !== 'witness' && memberIn(seen, node) !== undefined && statusIn(seen, node) !== null;
      return counts ? unfinished(seen, by, 'learner') : '';
    },
  };
}

/** `by` replaces `node` and takes over its vote. */
export function replaced(node: number, by: number, hint: string): Goal {
  return {
    what: `replace node ${node} by node ${by}`,
    change: { change: 'replace', node, by },
    hint,
    missing: (seen) => {
      const gone = seen.members.length > 0 && memberIn(seen, node) === undefined;
      if (gone && memberIn(seen, by) !== undefined) return isSettled(seen) ? '' : UNSETTLED;
      if (gone) {
        throw new PhxError('MEMBER_REFUSED', `Cannot replace node ${node}: it is not a member.`, {
          hint: 'List the members with `phxsql member list`, or add a node with `phxsql member add`.',
        });
      }
      if (isMaster(seen, node)) return `node ${node} is the master, so it switches over first`;
      const left = behindOf(seen, by)?.log;
      if (left === undefined) return `node ${by} does not answer`;
      return left === 0
        ? 'waiting for the master to make the change'
        : `node ${by} is catching up: its log lacks ${countOf(left, 'entry', 'entries')}`;
    },
  };
}

export function elected(node: number, election: ElectionRule, hint: string): Goal {
  return {
    what: `set election rule of node ${node}`,
    change: { change: 'setElection', node, election },
    hint,
    missing: (seen) => {
      const member = memberIn(seen, node);
      if (member === undefined && seen.members.length > 0) throw noMember(seen, node);
      return member?.election === election ? '' : `changing it to ${election}`;
    },
  };
}

export function maintained(node: number, on: boolean, hint: string): Goal {
  return {
    what: `maintenance of node ${node}`,
    change: { change: 'setMaintenance', node, on },
    hint,
    missing: (seen) => {
      const member = memberIn(seen, node);
      if (member === undefined && seen.members.length > 0) throw noMember(seen, node);
      if (member !== undefined && (member.maintenance === true) === on) return '';
      return on && isMaster(seen, node)
        ? `node ${node} is the master, so it switches over first`
        : `turning it ${on ? 'on' : 'off'}`;
    },
  };
}

export function noMember(seen: Seen, node: number): PhxError {
  const ids = seen.members.map((member) => member.node).join(', ');
  return new PhxError('MEMBER_REFUSED', `Node ${node} is not a member (members: ${ids}).`);
}

function isMaster(seen: Seen, node: number): boolean {
  const view = statusIn(seen, node)?.view;
  return view?.open === true && view.master === node;
}

function refuseRemoved(seen: Seen, node: number): void {
  if (statusIn(seen, node)?.view.membership?.kind !== 'removed') return;
  throw new PhxError(
    'MEMBER_REFUSED',
    `Cannot add node ${node}: it was removed, and cannot return with its old data.`,
    {
      hint: 'Stop it, move its data_dir aside, and start it again.',
    },
  );
}
