export {
  bootstrapOf,
  type Endpoint,
  findServiceUrl,
  givenAddress,
  requireServiceUrl,
  type ServiceConnection,
  serviceConnection,
} from './addresses.ts'
export {
  type ClientConfig,
  type ClientConfigOptions,
  clientConfig,
} from './client-config.ts'
export { type Bootstrap, clientFailure, defaultSource } from './client-failure.ts'
export {
  type ChangeOptions,
  type ConnectionOptions,
  checkPartition,
  requireTopic,
  unknownTopicHint,
  warnOfError,
  withClient,
} from './connection.ts'
export { jaasFileSettings } from './jaas-file.ts'
