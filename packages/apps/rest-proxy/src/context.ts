import type { MemoryKind, MemoryPool, TimeSlicer } from '@naru/base'
import type { Caller, HttpRequest, ServiceContext } from '@naru/service-kit'
import type { proxyKeys } from './config.ts'
import type { Schemas } from './schemas/schemas.ts'

/** Has no client, so that no route can use the proxy's own permissions by accident. */
export interface ProxyContext
  extends Omit<ServiceContext<typeof proxyKeys>, 'client' | 'openClient'> {
  readonly clusterId: string
  readonly schemas: Schemas
  readonly memory: MemoryPool
  readonly slicer: TimeSlicer
  /** The URL at which the sender of `request` reaches this instance. */
  baseUrl(request: HttpRequest): string
}

/** The context of work on behalf of a caller. */
export interface CallerContext extends ProxyContext {
  readonly caller: Caller
  readonly client: Caller['client']
}

export function forCaller(
  context: ProxyContext,
  { caller }: Pick<HttpRequest, 'caller'>,
): CallerContext {
  return { ...context, caller, client: caller.client }
}

/**
 * The kind of memory that a record is charged to at each stage of a produce or a fetch. Each kind
 * has its own reserve in the pool, so an early stage cannot take the memory that the next one
 * needs.
 */
export const stages = {
  receiving: 'large-request',
  writing: 'request',
  fetched: 'decompression',
  sending: 'response',
} as const satisfies Record<string, MemoryKind>
