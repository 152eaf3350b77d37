import type { Client, ConfigResource, ConfigView } from '@naru/client'
import type { MetadataImage } from '@naru/metadata'
import { dynamicBrokerConfigKey, isError, type Result, topicConfigKey } from '@naru/model'
import type {
  ConfigEntry,
  ConfigSource,
  DescribeConfigsRequest,
  UpdateConfigsRequest,
} from '@naru/proto/admin'
import { lookupBroker, lookupTopic } from '../calls/local-metadata.ts'
import { invalidField } from '../calls/rejection.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { resolveConfigChanges } from './config-changes.ts'

type ResourceRequest = Pick<DescribeConfigsRequest, 'scope' | 'name'>
type ConfigAdmin = Client['admin']['configs']

export function configService(image: MetadataImage): Service<'naru.admin.v1.ConfigService'> {
  const withResource =
    <Q extends ResourceRequest, R>(
      handle: (configs: ConfigAdmin, resource: ConfigResource, request: Q) => Promise<R>,
    ) =>
    async (request: Q, { caller, signal }: CallContext) => {
      const resource = resolveResource(image, request)
      if (isError(resource)) return resource
      return handle(caller.client.withSignal(signal).admin.configs, resource, request)
    }
  return {
    name: 'naru.admin.v1.ConfigService',
    unary: {
      DescribeConfigs: withResource(async (admin, resource, { keys }) => {
        const configs = await admin.describe(resource, keys.length > 0 ? keys : null)
        return { entries: configs.map(entryMessage).sort((a, b) => (a.key < b.key ? -1 : 1)) }
      }),
      UpdateConfigs: withResource(updateConfigs),
    },
  }
}

function resolveResource(
  image: MetadataImage,
  { scope, name }: ResourceRequest,
): Result<ConfigResource> {
  if (scope === 'CONFIG_SCOPE_TOPIC') {
    const topic = lookupTopic(image, name, 'name')
    return isError(topic) ? topic : { kind: 'topic', name }
  }
  if (scope !== 'CONFIG_SCOPE_BROKER') {
    return invalidField(
      'scope',
      `scope must be CONFIG_SCOPE_TOPIC or CONFIG_SCOPE_BROKER, got ${scope}`,
    )
  }
  if (name === '') return { kind: 'broker', name }
  if (!/^\d{1,10}$/.test(name))
    return invalidField('name', `name must be a node id for broker configs, got "${name}"`)
  const broker = lookupBroker(image, Number(name), 'name')
  return isError(broker) ? broker : { kind: 'broker', name: String(broker.nodeId) }
}

const sources: Readonly<Record<NonNullable<ConfigView['source']>, ConfigSource>> = {
  topic: 'CONFIG_SOURCE_TOPIC',
  broker: 'CONFIG_SOURCE_BROKER',
  allBrokers: 'CONFIG_SOURCE_DEFAULT_BROKER',
  brokerFile: 'CONFIG_SOURCE_STATIC_BROKER',
  default: 'CONFIG_SOURCE_DEFAULT',
}

function entryMessage({ name, value, source, isReadOnly, documentation }: ConfigView): ConfigEntry {
  return {
    key: name,
    isReadOnly,
    documentation: documentation ?? '',
    value: value ?? undefined,
    source: source ? sources[source] : 'CONFIG_SOURCE_UNSPECIFIED',
  }
}

async function updateConfigs(
  admin: ConfigAdmin,
  resource: ConfigResource,
  { configs, updateMask, validateOnly }: UpdateConfigsRequest,
) {
  const names = updateMask?.paths.length ? updateMask.paths : Object.keys(configs)
  if (names.length === 0)
    return invalidField('update_mask', 'Nothing to update: set configs or update_mask')
  const keyOf = resource.kind === 'topic' ? topicConfigKey : dynamicBrokerConfigKey
  const changes = resolveConfigChanges(configs, names, (name) => keyOf(name) !== undefined)
  if (isError(changes)) return changes
  await admin.alter(resource, changes, { validateOnly })
  return {}
}
