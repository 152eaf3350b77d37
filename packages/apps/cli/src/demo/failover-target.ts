/**
 * The broker to kill: the partition leader, the active controller, one that is `both`, or `all`.
 */
export const failoverTargets = ['leader', 'controller', 'both', 'all'] as const
export type FailoverTarget = (typeof failoverTargets)[number]
