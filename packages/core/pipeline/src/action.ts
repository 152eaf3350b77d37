export type AclOperation =
  | 'READ'
  | 'WRITE'
  | 'CREATE'
  | 'DELETE'
  | 'ALTER'
  | 'DESCRIBE'
  | 'CLUSTER_ACTION'
  | 'DESCRIBE_CONFIGS'
  | 'ALTER_CONFIGS'
  | 'IDEMPOTENT_WRITE'

export type ResourceType = 'TOPIC' | 'GROUP' | 'CLUSTER' | 'TRANSACTIONAL_ID'

/** An operation on a resource, in the terms of Kafka's authorizer (KIP-504). */
export interface Action {
  readonly operation: AclOperation
  readonly resourceType: ResourceType
  /** Undefined if the request does not name its resources; see `onEach`. */
  readonly resourceName: string | undefined
}

export function onTopic(operation: AclOperation, resourceName: string): Action {
  return { operation, resourceType: 'TOPIC', resourceName }
}

export function onGroup(operation: AclOperation, resourceName: string): Action {
  return { operation, resourceType: 'GROUP', resourceName }
}

export function onTransactionalId(operation: AclOperation, resourceName: string): Action {
  return { operation, resourceType: 'TRANSACTIONAL_ID', resourceName }
}

export function onCluster(operation: AclOperation): Action {
  return { operation, resourceType: 'CLUSTER', resourceName: 'kafka-cluster' }
}

/** An operation on every resource that the handler selects: a listing, pattern or fetch session. */
export function onEach(operation: AclOperation, resourceType: ResourceType): Action {
  return { operation, resourceType, resourceName: undefined }
}
