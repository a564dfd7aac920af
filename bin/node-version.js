// The check for a Node.js that is too old. The files in bin/ use no syntax newer than Node.js 12, which some
// distributions still ship, so that its users see our message instead of a syntax error.
const NODE_MAJOR_MIN = 24;

export const isNodeTooOld = Number.parseInt(process.versions.node, 10) < NODE_MAJOR_MIN;

export function exitForOldNode() {
  process.stderr.write(
    `phxsql: Node.js ${NODE_MAJOR_MIN} or newer is required, but this is Node.js ${process.versions.node}. ` +
      'Install it from nodejs.org, or put it first in your PATH.\n',
  );
  process.exit(1);
}
