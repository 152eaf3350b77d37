/**
 * The cause that is recorded when a broker registers after a clean shutdown, but the controller
 * still considers its previous process alive. That happens to the last brokers of a cluster to
 * stop, which have no controller left to notify. The cause marks the resulting fencing as planned
 * rather than a failure. The text is part of the metadata log's format.
 */
export const cleanRestartCause = 'clean restart'
