/** The operations that a caller may perform on a resource, as responses report them (KIP-430). */
import { clusterResourceName } from '@naru/model'
import { type AccessControl, onCluster, operationBits, type RequestContext } from '@naru/pipeline'

/** Sentinel for authorized operations that the client did not request. */
export const authorizedOperationsOmitted = -2147483648

const common = ['DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'] as const
const operationsByType = {
  TOPIC: [...common, 'READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER'],
  GROUP: [...common, 'READ', 'DELETE'],
  CLUSTER: [...common, 'CREATE', 'ALTER', 'CLUSTER_ACTION', 'IDEMPOTENT_WRITE'],
} as const

export function authorizedOperations(
  access: AccessControl | undefined,
  context: RequestContext,
  resourceType: keyof typeof operationsByType,
  resourceName: string,
): number {
  const all = operationsByType[resourceType]
  return (
    access?.allowedOperations(context, { resourceType, resourceName }, all) ?? operationBits(all)
  )
}

/** Empty for a caller that may not describe the cluster. */
export function clusterOperations(
  access: AccessControl | undefined,
  context: RequestContext,
): number {
  if (access?.allows(context, onCluster('DESCRIBE')) === false) return 0
  return authorizedOperations(access, context, 'CLUSTER', clusterResourceName)
}
