export type {
  AccessRequest,
  Acl,
  AclFilter,
  AclOperation,
  AclPatternType,
  AclPermission,
  AclResourceType,
} from './acl.ts'
export {
  aclKey,
  aclOperations,
  aclPatternTypes,
  aclPermissions,
  aclPrincipalsOf,
  aclResourceTypes,
  aclWildcard,
  allowsOperation,
  clusterResourceName,
  decidingAcl,
  formatAcl,
  groupPrefix,
  isGroupAcl,
  isSuperUser,
  matchesAclFilter,
  parseSuperUsers,
  wildcardPrincipal,
} from './acl.ts'
export { joinBaseDir, stripBaseDir } from './base-dir.ts'
export { defaultBootstrap } from './bootstrap.ts'
export { acceptedKeyGroups, acceptedKeys } from './broker-keys/accepted-keys.ts'
export { listenerSecurityKeys } from './broker-keys/authentication-keys.ts'
export { standardAuthorizer } from './broker-keys/authorization-keys.ts'
export type { BrokerKeyName, BrokerValues } from './broker-keys/config-keys.ts'
export { brokerConfigKeys, replicaSelectors } from './broker-keys/config-keys.ts'
export { parseConnectionOverrides } from './broker-keys/connection-overrides.ts'
export { copyQuotaKey, fetchQuotaKey } from './broker-keys/remote-storage-keys.ts'
export type { ClientQuota, ClientQuotaKey, QuotaEntity } from './client-quota.ts'
export { clientQuotaKeys, quotaEntityKey } from './client-quota.ts'
export { isGeneratedClusterId, publicClusterId, storedClusterId } from './cluster-id.ts'
export { ConfigError } from './config-error.ts'
export type { ConfigKey } from './config-key.ts'
export {
  allowedHostsFormat,
  expandUnit,
  listOf,
  nearestName,
  validateConfigValue,
} from './config-key.ts'
export type {
  ConfigValuesOf,
  KeyDefinition,
  KeyDefinitions,
  SettingProblem,
} from './config-resolver.ts'
export { namesOf, resolveSettings, typedValue } from './config-resolver.ts'
export { consumerLagOf } from './consumer-lag.ts'
export { escapeFormula, formulaPattern, negativeNumberPattern } from './csv-formula.ts'
export { expectedDeliveryTime, isDeliveryTime } from './delivery-time.ts'
export type { DemotionReason, Impairment } from './demotion.ts'
export { demotionReasons, impairmentByReason, impairments } from './demotion.ts'
export type { BrokerDemotion } from './demotion-text.ts'
export { describeDemotion, describeFault, formatDemotion } from './demotion-text.ts'
export {
  autoDemotionKey,
  brokerKeyFallbacks,
  cordonKey,
  type DynamicOnlyKeyName,
  deleteDelayKey,
  dynamicBrokerConfigKey,
  dynamicBrokerConfigKeys,
  moveThrottleKey,
  parseThrottleRate,
  reassignmentThrottleKey,
} from './dynamic-broker-config.ts'
export type { ElectionCause } from './election-cause.ts'
export { describeElectionCause, electionCauses, isDisaster } from './election-cause.ts'
export { isServiceLink, keyOfVariable } from './environment.ts'
export type { ErrorDetails, KafkaError, RecordError } from './errors.ts'
export { kafkaErrorByCode, kafkaErrors } from './errors.ts'
export { errorsPage } from './errors-page.ts'
export { cleanRestartCause } from './event-causes.ts'
export type { GroupBrokerKeyName, GroupConfigKey, GroupConfigName } from './group-config.ts'
export {
  deadLetterTopicConfigs,
  defaultDeadLetterTopic,
  groupConfigKeys,
  parseShareOffsetReset,
  queueBounds,
  queueDefaults,
  validateGroupConfig,
} from './group-config.ts'
export { firstLeaderEpochOf, historyOf, LEADER_EPOCHS_PER_HISTORY } from './history.ts'
export { countHosts, type HostedBroker, type HostKey, hostKeyOf, nodeIdStride } from './hosts.ts'
export type { NodeId, TopicId, TopicPartition } from './ids.ts'
export { topicIdFromBytes, topicIdToBytes, topicPartitionKey, zeroTopicId } from './ids.ts'
export { maxBatchBytes } from './limits.ts'
export type { MirrorState, MirrorTruncation } from './mirror.ts'
export {
  mirrorAppendLimits,
  mirrorOriginConfig,
  mirrorStateConfig,
  mirrorStates,
  mirrorTransactionalId,
  mirrorTruncationConfig,
  parseMirrorTruncations,
  retainedOriginSuffix,
} from './mirror.ts'
export type { NaruErrorEntry, NaruErrorName } from './naru-errors.ts'
export { naruErrors } from './naru-errors.ts'
export type { Setting } from './properties.ts'
export { parseProperties } from './properties.ts'
export {
  configSources,
  deadLetterErrorHeader,
  deadLetterTopicIdHeader,
  deliverAtHeader,
  maxDeliveryDelayMs,
  maxStringBytes,
  resourceTypes,
  upgradeTypes,
} from './protocol-constants.ts'
export type { Result } from './result.ts'
export { errorOf, isError } from './result.ts'
export {
  type SchemaValidationConfig,
  type SubjectNameStrategy,
  schemaValidationSwitches,
} from './schema-validation.ts'
export { instanceIdOfShareMember, staticShareMemberId } from './share-member-id.ts'
export type {
  CompactionConfig,
  TopicConfig,
  TopicConfigKey,
  TopicConfigName,
} from './topic-config.ts'
export {
  parseTopicConfig,
  topicConfigKey,
  topicConfigKeys,
  validateTopicConfig,
} from './topic-config.ts'
export {
  idempotencyKeysTopic,
  isInternalTopic,
  isReservedTopic,
  normalizeTopicName,
  offsetsTopic,
  schemasTopic,
  shareGroupStateTopic,
  transactionStateTopic,
  validateTopicName,
} from './topic-name.ts'
export { protectedConfig, protectionError } from './topic-protection.ts'
export { parseDuration, parseSize } from './units.ts'
export type { ImpairedVoter, VoterKey } from './voter-health.ts'
export { describeImpairedVoter, isCaughtUp } from './voter-health.ts'
