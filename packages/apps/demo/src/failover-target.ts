/**
 * The broker to kill: the partition leader, the active controller, one that is `both`, or `all`.
 */
export const failoverTargets = ['leader', 'controller', 'both', 'all'] as const
export type FailoverTarget = (typeof failoverTargets)[number]

/** `kill` sends SIGKILL. `pause` sends SIGSTOP, which leaves the sockets open like a dead host. */
export const failoverFaults = ['kill', 'pause'] as const
export type FailoverFault = (typeof failoverFaults)[number]
