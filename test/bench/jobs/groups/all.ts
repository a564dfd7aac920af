import type { Group } from '../job.ts';
import { BULK, LOADS } from './bulk.ts';
import { COPIES } from './copies.ts';
import { LOGINS } from './logins.ts';
import { RESULTS, SELECTS } from './reads.ts';
import { STANDBY } from './standby.ts';
import { TOOLS } from './tools.ts';
import { TRANSACTIONS } from './transactions.ts';

export const GROUPS: readonly Group[] = [BULK, LOADS, TRANSACTIONS, SELECTS, RESULTS, LOGINS, TOOLS, COPIES, STANDBY];
