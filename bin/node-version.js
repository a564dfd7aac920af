// The check for a Node.js that is too old. The files in bin/ use no syntax newer than Node.js 12, which some
// distributions still ship, so that its users see our message instead of a syntax error.
// Node.js 24.4 is the first with mkdtempDisposable.
const [MAJOR_MIN, MINOR_MIN] = [24, 4];
const [major, minor] = process.versions.node.split('.').map(Number);

export const isNodeTooOld = major < MAJOR_MIN || (major === MAJOR_MIN && minor < MINOR_MIN);

export function exitForOldNode() {
  process.stderr.write(
    `phxsql: Node.js ${MAJOR_MIN}.${MINOR_MIN} or newer is required, but this is Node.js ${process.versions.node}. ` +
      'Install it from nodejs.org, or put it first in your PATH.\n',
  );
  process.exit(1);
}
