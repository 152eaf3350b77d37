/**
 * The stored cause of a registration that fences a previous process which had shut down cleanly.
 * The last brokers of a cluster to stop have no controller to tell.
 * The text is part of the metadata log's format.
 */
export const cleanRestartCause = 'clean restart'
