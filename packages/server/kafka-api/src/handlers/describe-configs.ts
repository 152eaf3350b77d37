import { describeTopicConfigs, type ResourceConfig, visibleValue } from '@naru/admin'
import { isError, kafkaErrors, type Result, resourceTypes } from '@naru/model'
import { defineHandler } from '@naru/network'
import { apis, type RequestOf, type ResponseOf } from '@naru/protocol'
import type { Ports } from '../ports.ts'

type Request = RequestOf<typeof apis.describeConfigs>
type Resource = Request['resources'][number]
type ResourceResult = ResponseOf<typeof apis.describeConfigs>['results'][number]

/** Indexed by the wire value of ConfigType. */
const configTypes = 'unknown boolean string int short long double list class password'.split(' ')

type DescribePorts = Pick<
  Ports,
  'executor' | 'metadata' | 'topicConfigs' | 'brokerConfigs' | 'groupConfigs' | 'nodeId'
>

/** `listener` is the one that received the request. */
type RequestPorts = DescribePorts & { readonly listener: string }

/** One resource of an unknown type fails the whole request, as in Kafka. */
export function describeConfigs(ports: DescribePorts) {
  return defineHandler(apis.describeConfigs, async (request, { listener }) => {
    const knownTypes = Object.values<number>(resourceTypes)
    const unknownResource = request.resources.find(
      ({ resourceType }) => !knownTypes.includes(resourceType),
    )
    const results =
      unknownResource === undefined
        ? await ports.executor.query(request.resources, (resource) =>
            describe({ ...ports, listener }, request, resource),
          )
        : request.resources.map((resource) => ({
            ...resource,
            errorCode: kafkaErrors.INVALID_REQUEST.code,
            errorMessage: `Resource type must be one of ${knownTypes.join(', ')}, got ${unknownResource.resourceType}`,
            configs: [],
          }))
    return { results }
  })
}

function describe(ports: RequestPorts, request: Request, resource: Resource): ResourceResult {
  const { resourceType, resourceName } = resource
  const result = configsOf(ports, resource)
  if (isError(result)) {
    const { code: errorCode, message } = result
    return { errorCode, errorMessage: message, resourceType, resourceName, configs: [] }
  }
  const keys = new Set(resource.configurationKeys)
  const configs = result
    .filter(({ name }) => keys.size === 0 || keys.has(name))
    .map((config) => wireConfig(config, request))
  return {
    errorCode: kafkaErrors.NONE.code,
    errorMessage: '',
    resourceType,
    resourceName,
    configs,
  }
}

function configsOf(
  ports: RequestPorts,
  { resourceType, resourceName }: Resource,
): Result<readonly ResourceConfig[]> {
  if (resourceType === resourceTypes.topic)
    return describeTopicConfigs(ports.metadata.image, ports.topicConfigs, resourceName)
  const isNameEmpty = resourceName === ''
  const isBroker = resourceType === resourceTypes.broker
  // An empty name selects the cluster-wide broker defaults.
  if (isBroker && isNameEmpty) return ports.brokerConfigs.describeClusterDefaults()
  if (isNameEmpty) return kafkaErrors.INVALID_REQUEST.withMessage('Resource name must not be empty')
  if (isBroker || resourceType === resourceTypes.brokerLogger) {
    if (resourceName !== String(ports.nodeId)) {
      const message = `Broker id must be ${ports.nodeId}, got ${resourceName}`
      return kafkaErrors.INVALID_REQUEST.withMessage(message)
    }
    return isBroker ? ports.brokerConfigs.describe(ports.listener) : []
  }
  return resourceType === resourceTypes.group ? ports.groupConfigs.describe(resourceName) : []
}

function wireConfig(config: ResourceConfig, request: Request): ResourceResult['configs'][number] {
  return {
    name: config.name,
    readOnly: config.isReadOnly ?? false,
    configSource: config.source,
    value: visibleValue(config),
    isSensitive: config.isSensitive ?? false,
    synonyms: request.includeSynonyms ? [...config.synonyms] : [],
    configType: Math.max(0, configTypes.indexOf(config.type)),
    documentation: request.includeDocumentation ? config.documentation : null,
  }
}
