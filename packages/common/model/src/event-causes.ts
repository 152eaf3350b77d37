/**
 * The stored cause of a registration that fences a previous process which had shut down cleanly.
 * The last brokers of a cluster to stop have no controller to tell. Part of the metadata log format.
 */
export const cleanRestartCause = 'clean restart'
