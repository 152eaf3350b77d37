/** Sentinel for authorized operations that the client did not request. */
export const authorizedOperationsOmitted = -2147483648
/**
 * Bit field of all topic operations: READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE,
 * DESCRIBE_CONFIGS, ALTER_CONFIGS.
 */
export const topicOperations = 0b1101_1111_1000
/** Bit field of all group operations: READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS. */
export const groupOperations = 0b1101_0100_1000
/**
 * Bit field of all cluster operations: CREATE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS,
 * ALTER_CONFIGS, IDEMPOTENT_WRITE.
 */
export const clusterOperations = 0b1_1111_1010_0000
