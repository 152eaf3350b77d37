export type { AclOperation, Action } from './action.ts'
export { onCluster, onEach, onGroup, onTopic, onTransactionalId } from './action.ts'
export type { AuditCaller, AuditDetails, AuditEvent, AuditLog } from './audit-log.ts'
export { noAuditLog, RateLimitedAuditLog } from './audit-log.ts'
export type { Peer, Principal, PrincipalBuilder, RequestContext } from './request-context.ts'
export { anonymous } from './request-context.ts'
export type {
  Completion,
  Exchange,
  InterceptedRequest,
  Interceptor,
  PipelineOptions,
} from './request-pipeline.ts'
export { RequestPipeline, throttleTimeHeader } from './request-pipeline.ts'
