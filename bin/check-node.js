// The npm scripts run this first, because an old Node.js answers a TypeScript file with a stack trace.
import { exitForOldNode, isNodeTooOld } from './node-version.js';

if (isNodeTooOld) exitForOldNode();
