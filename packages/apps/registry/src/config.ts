import { compatibilityLevels } from '@naru/schemas'
import { commonKeys, type ServiceContext, type ServiceKeys } from '@naru/service-kit'

export type RegistryContext = ServiceContext<typeof registryKeys>

export const registryKeys = {
  'kafkastore.topic': {
    type: 'string',
    default: '_schemas',
    documentation:
      'The topic that holds the state. Created if absent; must be compacted and have one partition.',
  },
  'kafkastore.topic.replication.factor': {
    type: 'short',
    default: '3',
    min: 1,
    documentation: 'Used to create the topic. Limited to the number of brokers.',
  },
  'kafkastore.timeout.ms': {
    type: 'int',
    default: '15s',
    min: 1,
    documentation: 'Time that a request may wait for the brokers or the leader.',
  },
  'schema.registry.group.id': {
    type: 'string',
    default: 'schema-registry',
    documentation: 'The group in which the instances elect their leader. Use one for each topic.',
  },
  'kafkagroup.session.timeout.ms': {
    type: 'int',
    default: '6s',
    min: 100,
    documentation: 'An unresponsive leader is replaced after this time.',
  },
  'leader.eligibility': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether this instance may become the leader.',
  },
  'schema.compatibility.level': {
    type: 'string',
    default: 'backward',
    oneOf: compatibilityLevels.map((level) => level.toLowerCase()),
    isCaseInsensitive: true,
    documentation: 'The compatibility level until one is set through the API.',
  },
  'mode.mutability': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether modes can be changed.',
  },
  'max.store.bytes': {
    type: 'long',
    default: '256MiB',
    min: 1,
    documentation: 'Estimated memory for the state, beyond which new schemas are rejected.',
  },
  'max.request.bytes': {
    ...commonKeys['max.request.bytes'],
    default: '2MiB',
    documentation:
      'Larger request bodies get status 413. A schema itself is limited to 1,000,000 bytes.',
  },
} as const satisfies ServiceKeys
