import type { MemoryKind, MemoryPool, TimeSlicer } from '@naru/base'
import type { HttpRequest, ServiceContext } from '@naru/service-kit'
import type { proxyKeys } from './config.ts'
import type { Schemas } from './schemas/schemas.ts'

export interface ProxyContext extends ServiceContext<typeof proxyKeys> {
  readonly clusterId: string
  readonly schemas: Schemas
  readonly memory: MemoryPool
  readonly slicer: TimeSlicer
  /** The URL at which the sender of `request` reaches this instance. */
  baseUrl(request: HttpRequest): string
}

/** Each stage of a record has its own reserve in the pool, so that no stage starves the next. */
export const stages = {
  receiving: 'large-request',
  writing: 'request',
  fetched: 'decompression',
  sending: 'response',
} as const satisfies Record<string, MemoryKind>
