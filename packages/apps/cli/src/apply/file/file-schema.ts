/** The format of a resource file. The same schema validates files and is published for editors. */
import { aclOperations, aclPatternTypes, aclPermissions } from '@naru/model'
import { compatibilityLevels, compatibilityPolicies, schemaTypes } from '@naru/schemas'
import {
  type SchemaOptions,
  type Static,
  type TProperties,
  type TRecord,
  type TSchema,
  type TString,
  Type,
} from '@sinclair/typebox'
import { type ConfigKind, managedKeys } from '../config-keys.ts'
import { secretReference } from './secrets.ts'

/** Completes "must be" in an error. JSON omits a symbol. */
export const expected = Symbol('expected')

const about = (expectation: string, description?: string): SchemaOptions => ({
  [expected]: expectation,
  ...(description !== undefined && { description }),
})

const fields = <T extends TProperties>(properties: T, description?: string) =>
  Type.Object(properties, { additionalProperties: false, ...about('a map', description) })

const optionalFields = <T extends TProperties>(properties: T, description?: string) =>
  Type.Partial(fields(properties), about('a map', description))

/** The pattern of `Type.Record` would skip a name that has a line break. */
const mapOf = <T extends TSchema>(value: T, description: string) =>
  Type.Object(
    {},
    { additionalProperties: value, ...about('a map', description) },
  ) as unknown as TRecord<TString, T>

const listOf = <T extends TSchema>(item: T, description: string, minItems = 0) =>
  Type.Array(item, {
    minItems,
    ...about(minItems > 0 ? 'a list that is not empty' : 'a list', description),
  })

const oneOf = <T extends string>(values: readonly T[], description?: string) =>
  Type.Union(
    values.map((value) => Type.Literal(value)),
    about(`one of ${values.join(', ')}`, description),
  )

const integer = (minimum: number, maximum: number, description: string) =>
  Type.Integer({
    minimum,
    maximum,
    ...about(`an integer from ${minimum} to ${maximum}`, description),
  })

const text = (description?: string) =>
  Type.String({ minLength: 1, ...about('a string that is not empty', description) })

const flag = (description: string) => Type.Boolean(about('true or false', description))
const marker = (description: string) => Type.Literal(true, about('true', description))
const keysOf = <T extends string>(codes: Readonly<Record<T, number>>) => Object.keys(codes) as T[]
const maxInt32 = 2 ** 31 - 1

const scalar = (description?: string) =>
  Type.Union(
    [Type.String(), Type.Number(), Type.Boolean()],
    about('a string, a number or a boolean', description),
  )

function configsOf(kind: ConfigKind, description: string) {
  const keys = [...managedKeys[kind].values()].map(({ name, documentation }) => [
    name,
    Type.Optional(scalar(documentation)),
  ])
  const schema = fields(Object.fromEntries(keys), description)
  return schema as unknown as TRecord<TString, ReturnType<typeof scalar>>
}

const topic = optionalFields({
  partitions: integer(1, maxInt32, "Can only grow. Default: the current or the cluster's count."),
  replicas: integer(1, 32_767, "Cannot change. Default: the current or the cluster's factor."),
  configs: configsOf('topic', 'The overrides. One that is omitted is removed.'),
})

const user = optionalFields({
  password: Type.String({
    pattern: `^${secretReference.source}$`,
    ...about(`a reference such as \${secret:ALICE_PASSWORD}`, 'Required for a new user.'),
  }),
  mechanisms: listOf(
    oneOf(['SCRAM-SHA-256', 'SCRAM-SHA-512']),
    'Default: the current ones, or both.',
    1,
  ),
  iterations: integer(4_096, 16_384, 'The cost of salting. Default: the current one, or 4096.'),
})

const names = (description: string) => Type.Optional(listOf(text(), description, 1))

const acl = fields({
  principal: Type.String({
    pattern: ':',
    ...about('a principal such as User:alice', 'User:NAME, Group:NAME, or User:* for all.'),
  }),
  operations: listOf(oneOf(keysOf(aclOperations)), 'Each applies to each resource.', 1),
  topics: names('Topic names, or * for all.'),
  groups: names('Group ids, or * for all.'),
  transactionalIds: names('Transactional ids, or * for all.'),
  users: names('Users, as resources.'),
  delegationTokens: names('Delegation tokens, as resources.'),
  cluster: Type.Optional(marker('The cluster itself.')),
  patternType: Type.Optional(oneOf(keysOf(aclPatternTypes), 'Default: LITERAL.')),
  permission: Type.Optional(oneOf(keysOf(aclPermissions), 'Default: ALLOW.')),
  host: Type.Optional(text("The client's IP address. Default: * for all.")),
})

const rate = (description: string) =>
  Type.Union([Type.Number(), Type.String()], about('a number', description))

const quota = optionalFields({
  user: Type.String(about('a string', 'A user name, without User:.')),
  defaultUser: marker('Each user without a quota.'),
  clientId: Type.String(about('a string', 'A client id.')),
  defaultClientId: marker('Each client id without a quota.'),
  producer_byte_rate: rate('Bytes per second and broker, such as 10MiB.'),
  consumer_byte_rate: rate('Bytes per second and broker, such as 10MiB.'),
  request_percentage: rate("A share of a broker's processing time."),
})

const registrySettings = {
  compatibility: oneOf(compatibilityLevels, 'How a new version must relate to earlier ones.'),
  compatibilityPolicy: oneOf(compatibilityPolicies, 'Applies to JSON Schema only.'),
  compatibilityGroup: text('The metadata property whose value must match for a comparison.'),
  normalize: flag('Whether schemas are normalized.'),
  validateFields: flag('Whether reserved fields are checked.'),
  validateNewSchemas: flag('Whether the names and defaults of new schemas are checked.'),
}

const reference = fields({
  name: text('An Avro full name, a $ref URL or an import path.'),
  subject: text(),
  version: Type.Optional(integer(1, maxInt32, 'Default: the last version of the subject.')),
})

const version = optionalFields({
  file: Type.String({
    pattern: '\\.(avsc|json|proto)$',
    ...about('a path that ends in .avsc, .json or .proto', 'Relative to this file.'),
  }),
  schema: text('The text, instead of file.'),
  type: oneOf(schemaTypes, "Default: by the file's extension, or AVRO."),
  version: integer(1, maxInt32, 'The number by which references in this file name this entry.'),
  references: listOf(reference, 'The schemas that this one uses.'),
  metadata: mapOf(Type.Unknown(), 'Tags and properties. Default: those of the previous entry.'),
  ruleSet: mapOf(Type.Unknown(), 'Rules. Default: those of the previous entry.'),
  skipCompatibilityCheck: flag('Registers the version even if it is incompatible.'),
})

const subject = optionalFields({
  ...registrySettings,
  versions: listOf(version, 'Oldest first. Those that the subject lacks are registered.'),
})

const connector = fields({
  config: mapOf(scalar(), `A value may contain references such as \${secret:DB_PASSWORD}.`),
  state: Type.Optional(
    oneOf(['running', 'paused', 'stopped'], 'Default: the current state, or running.'),
  ),
})

export const fileSchema = Type.Object(
  {
    apiVersion: Type.Literal('naru/v1', about('naru/v1')),
    templates: Type.Optional(Type.Unknown({ description: 'Has no effect: a place for anchors.' })),
    clusterConfigs: Type.Optional(configsOf('broker', 'The dynamic configs of all brokers.')),
    brokerConfigs: Type.Optional(
      mapOf(configsOf('broker', 'The dynamic configs of one broker.'), 'By broker id.'),
    ),
    topics: Type.Optional(mapOf(topic, 'By name.')),
    unmanagedTopics: names('What --prune keeps, with its subjects. A final * makes a prefix.'),
    groupConfigs: Type.Optional(
      mapOf(configsOf('group', 'The configs of a consumer group or a queue.'), 'By group id.'),
    ),
    users: Type.Optional(mapOf(user, 'SCRAM users, by name.')),
    acls: Type.Optional(listOf(acl, 'Access control entries.')),
    quotas: Type.Optional(listOf(quota, 'Client quotas.')),
    registry: Type.Optional(optionalFields(registrySettings, 'The defaults of all subjects.')),
    schemas: Type.Optional(mapOf(subject, 'By subject.')),
    connectors: Type.Optional(mapOf(connector, 'By name.')),
  },
  {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'Naru resource file',
    additionalProperties: false,
    ...about('a map', 'The input of naru apply and naru diff.'),
  },
)

export type ResourceFile = Static<typeof fileSchema>
export type AclEntry = Static<typeof acl>
export type QuotaEntry = Static<typeof quota>
export type SubjectEntry = Static<typeof subject>

/** The fields of an ACL entry that list resources. */
export const aclResourceFields = {
  TOPIC: 'topics',
  GROUP: 'groups',
  TRANSACTIONAL_ID: 'transactionalIds',
  USER: 'users',
  DELEGATION_TOKEN: 'delegationTokens',
} as const
