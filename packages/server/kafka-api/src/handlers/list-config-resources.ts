import { kafkaErrors, resourceTypes } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import type { Ports } from '../ports.ts'

/** A broker is listed twice: for its settings and its loggers. */
const brokerTypes = [resourceTypes.broker, resourceTypes.brokerLogger]
/** The known resource types, including those that have no resources. */
const knownTypes = Object.values<number>(resourceTypes)

type ListPorts = Pick<Ports, 'metadata' | 'groupConfigs' | 'nodeId'>

/** Version 0 lists only client metrics resources, of which there are none. */
export function listConfigResources({ metadata, groupConfigs, nodeId }: ListPorts) {
  return defineHandler(apis.listConfigResources, (request, { apiVersion }) => {
    const requested = request.resourceTypes.length === 0 ? knownTypes : request.resourceTypes
    const types = apiVersion === 0 ? [] : requested
    if (types.some((type) => !knownTypes.includes(type))) {
      const errorCode = kafkaErrors.UNSUPPORTED_VERSION.code
      return { errorCode, configResources: [] }
    }
    const topics = types.includes(resourceTypes.topic) ? [...metadata.image.topics.keys()] : []
    const groups = types.includes(resourceTypes.group) ? groupConfigs.names : []
    const requestedBrokerTypes = brokerTypes.filter((type) => types.includes(type))
    return {
      errorCode: kafkaErrors.NONE.code,
      configResources: [
        ...topics.map((resourceName) => ({ resourceName, resourceType: resourceTypes.topic })),
        ...requestedBrokerTypes.map((resourceType) => ({
          resourceName: String(nodeId),
          resourceType,
        })),
        ...groups.map((resourceName) => ({ resourceName, resourceType: resourceTypes.group })),
      ],
    }
  })
}
