export type { AclOperation } from '@naru/model'
export { AccessControl, operationBits } from './access-control.ts'
export type { Action } from './action.ts'
export {
  either,
  idempotentWrite,
  onCluster,
  onEach,
  onGroup,
  onTopic,
  onTopicConfigKeys,
  onTopicCreation,
  onTopicDeletion,
  onTransactionalId,
} from './action.ts'
export type { Authenticator, Credentials, Identity, Login, LoginStep } from './authenticator.ts'
export { localBroker } from './authenticator.ts'
export type {
  Peer,
  Principal,
  PrincipalBuilder,
  Principals,
  RequestContext,
} from './request-context.ts'
export { anonymous } from './request-context.ts'
export type {
  Completion,
  Exchange,
  InterceptedRequest,
  Interceptor,
  PipelineOptions,
} from './request-pipeline.ts'
export { healthCheckPath, RequestPipeline, throttleTimeHeader } from './request-pipeline.ts'
