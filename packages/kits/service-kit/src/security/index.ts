export {
  type AccessOptions,
  type AccessRules,
  authenticate,
  authenticates,
  enforceAccess,
  topicOfSubject,
} from './access.ts'
export { RequestAudit } from './audit.ts'
export { browserGuard } from './browser-guard.ts'
export { anonymousCaller, type Caller, forbidden } from './caller.ts'
export { challenge, withCredentials } from './challenge.ts'
export { type ClusterSecurity, clusterSecurity, ownHeaders } from './cluster-security.ts'
export { Cors, type CorsPolicy } from './cors.ts'
export { ListenerTls } from './listener-tls.ts'
export { diagnoseMissingLogin } from './missing-login.ts'
export { Sessions } from './sessions.ts'
export { addExpiryMetrics, clientKeysOf, watchSecrets } from './watch-secrets.ts'
