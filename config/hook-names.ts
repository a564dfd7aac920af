/** The events that a node can run a program for ([hooks]). */
export const HOOK_NAMES = ['on_promote', 'on_demote', 'on_failover', 'on_node_down'] as const;

export type HookName = (typeof HOOK_NAMES)[number];
