import { demotionsOf, isHeld } from '@naru/metadata'
import { kafkaErrors, publicClusterId } from '@naru/model'
import { defineHandler, type ResponseBody } from '@naru/network'
import { onCluster } from '@naru/pipeline'
import { apis, type ResponseOf } from '@naru/protocol'
import { authorizedOperationsOmitted, clusterOperations } from '../authorized-operations.ts'
import { advertisedControllerId, brokerAddresses, listedBrokers } from '../brokers.ts'
import type { Ports } from '../ports.ts'

const brokersType = 1
const controllersType = 2

export function describeCluster({
  nodeId,
  metadata,
  cluster,
  access,
  health,
  storageAdmin,
}: Pick<Ports, 'nodeId' | 'metadata' | 'cluster' | 'access' | 'health' | 'storageAdmin'>) {
  return defineHandler(apis.describeCluster, async (request, context) => {
    const { listener } = context
    const { image } = metadata
    if (request.endpointType !== brokersType) return errorResponse(request.endpointType)
    // This API needs no permission, whereas the paths of directories do in DescribeLogDirs.
    const mayDescribe = access?.allows(context, onCluster('DESCRIBE')) !== false
    const [symptoms = [], retentionWarnings = [], pacingWarnings = []] =
      request.includeSymptoms && mayDescribe
        ? await Promise.all([
            health?.clusterSymptoms(),
            health?.clusterWarnings('retention'),
            health?.clusterWarnings('pacing'),
          ])
        : []
    const addresses = request.includeFencedBrokers
      ? brokerAddresses(image, listener, { withFenced: true })
      : listedBrokers(image, listener, nodeId)
    const brokers = addresses.map(({ nodeId: brokerId, ...address }) => {
      const { hostId = null, shardId = 0 } = image.brokers.get(brokerId) ?? {}
      const demotions = demotionsOf(image, brokerId).map(({ reason, directory }) => ({
        reason,
        directory: mayDescribe || directory === '' ? directory : 'a directory',
      }))
      return { brokerId, ...address, hostId, shardId, demotions }
    })
    const { controllerId } = cluster
    // Admin clients send requests to the controller, and cannot reach a dedicated one.
    const isDedicated = image.controllers.has(controllerId)
    return {
      errorCode: kafkaErrors.NONE.code,
      errorMessage: null,
      endpointType: brokersType,
      clusterId: publicClusterId(image.clusterId),
      controllerId: isDedicated
        ? advertisedControllerId(listedBrokers(image, listener, nodeId), controllerId)
        : controllerId,
      dedicatedControllerId: isDedicated ? controllerId : -1,
      usesTieredStorage: storageAdmin?.isInUse ?? false,
      symptoms,
      retentionWarnings,
      pacingWarnings,
      isHeld: isHeld(image),
      brokers,
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? clusterOperations(access, context)
        : authorizedOperationsOmitted,
    }
  })
}

function errorResponse(
  endpointType: number,
): ResponseBody<ResponseOf<typeof apis.describeCluster>> {
  const error =
    endpointType === controllersType
      ? kafkaErrors.MISMATCHED_ENDPOINT_TYPE
      : kafkaErrors.UNSUPPORTED_ENDPOINT_TYPE
  return {
    errorCode: error.code,
    errorMessage: `EndpointType must be ${brokersType} (brokers), got ${endpointType}`,
    endpointType: brokersType,
    clusterId: '',
    controllerId: -1,
    dedicatedControllerId: -1,
    usesTieredStorage: false,
    symptoms: [],
    retentionWarnings: [],
    pacingWarnings: [],
    isHeld: false,
    brokers: [],
    clusterAuthorizedOperations: authorizedOperationsOmitted,
  }
}
