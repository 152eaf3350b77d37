export {
  type ClientConfig,
  type ClientConfigOptions,
  clientConfig,
  serviceFetch,
} from './client-config.ts'
export { type Bootstrap, clientFailure, defaultSource } from './client-failure.ts'
export {
  bootstrapOf,
  type ChangeOptions,
  type ConnectionOptions,
  checkPartition,
  requireTopic,
  unknownTopicHint,
  warnOfError,
  withClient,
} from './connection.ts'
export { jaasFileSettings } from './jaas-file.ts'
