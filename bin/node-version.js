// The check for a Node.js that is too old. The files in bin/ use no syntax newer than Node.js 12, which some
// distributions still ship, so that its users see our message instead of a syntax error.
// Node.js 26.1 is the first whose statfs reports the size of a block.
const [MAJOR_MIN, MINOR_MIN] = [26, 1];
const [major, minor] = process.versions.node.split('.').map(Number);

export const isNodeTooOld = major < MAJOR_MIN || (major === MAJOR_MIN && minor < MINOR_MIN);

export function exitForOldNode() {
  process.stderr.write(
    `phxsql: Node.js ${MAJOR_MIN}.${MINOR_MIN} or newer is required, but this is Node.js ${process.versions.node}. ` +
      'Install it from nodejs.org, or put it first in your PATH.\n',
  );
  process.exit(1);
}
