import {
  type AclOperation,
  type AclResourceType,
  clusterResourceName,
  mirrorStateConfig,
} from '@naru/model'

/** An operation on a resource, in the terms of Kafka's authorizer (KIP-504). */
export interface Action {
  readonly operation: AclOperation
  readonly resourceType: AclResourceType
  /** Undefined if the request does not name its resources; see `onEach`. */
  readonly resourceName: string | undefined
  /** Suffices instead. If it has no resource name, any one resource of its type suffices. */
  readonly alternative?: Action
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
  return { operation, resourceType: 'CLUSTER', resourceName: clusterResourceName }
}

/** An operation on every resource that the handler selects: a listing, pattern or fetch session. */
export function onEach(operation: AclOperation, resourceType: AclResourceType): Action {
  return { operation, resourceType, resourceName: undefined }
}

export function either(action: Action, alternative: Action): Action {
  return { ...action, alternative }
}

export function onTopicCreation(name: string): Action {
  return either(onTopic('CREATE', name), onCluster('CREATE'))
}

export function onTopicDeletion(name: string): Action {
  return either(onTopic('DELETE', name), onCluster('DELETE'))
}

/**
 * What a change of these topic configs needs besides ALTER_CONFIGS on the topic. Only an
 * administrator may promote or reverse a mirror.
 */
export function onTopicConfigKeys(configs: readonly { readonly name: string }[]): Action[] {
  return configs.some(({ name }) => name === mirrorStateConfig) ? [onCluster('ALTER')] : []
}

/** Whoever may write to a topic may obtain a producer id (KIP-679). */
export const idempotentWrite = either(onCluster('IDEMPOTENT_WRITE'), onEach('WRITE', 'TOPIC'))
