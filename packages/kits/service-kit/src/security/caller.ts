import type { AclOperation, Client } from '@naru/client'
import { HttpError } from '../http-error.ts'

/**
 * The user who has sent an HTTP request to a service. All requests with the same password share one
 * object, as do those with a token and its renewals.
 */
export interface Caller {
  /** `User:ANONYMOUS` if the service does not authenticate callers. */
  readonly principal: string
  /** False if the service does not authenticate callers, who then have its own permissions. */
  readonly isAuthenticated: boolean
  /** Acts as the caller, so the brokers enforce the caller's ACLs and quotas. */
  readonly client: Client
  /** Identify the caller in a request that is forwarded to another instance or service. */
  readonly headers: Readonly<Record<string, string>>
  /** Aborted when the credentials are no longer valid. */
  readonly signal: AbortSignal
  /** The names on which the caller may perform the operation, whether or not the topics exist. */
  allowedTopics(operation: AclOperation, names: readonly string[]): Promise<Set<string>>
  /** Rejects with status 403 unless the operation is allowed on every topic. */
  requireTopics(operation: AclOperation, names: readonly string[]): Promise<void>
  /** Rejects with status 403 unless the operation is allowed on the cluster. */
  requireCluster(operation: AclOperation): Promise<void>
  /** Keeps `client` open beyond the request, until the result is disposed of. */
  retain(): Disposable
}

export function forbidden(
  { principal }: Caller,
  operation: AclOperation,
  resource: string,
): HttpError {
  return new HttpError(40301, `${principal} is not authorized for ${operation} on ${resource}`)
}

export function anonymousCaller(client: Client): Caller {
  return {
    principal: 'User:ANONYMOUS',
    isAuthenticated: false,
    client,
    headers: {},
    signal: new AbortController().signal,
    allowedTopics: async (_, names) => new Set(names),
    requireTopics: async () => {},
    requireCluster: async () => {},
    retain: () => ({ [Symbol.dispose]() {} }),
  }
}
