/** The connections to a cluster and its services. */
import { usageError } from '@naru/cli-kit'
import { type ConnectionOptions, clientConfig } from '@naru/cli-kit/client'
import type { OptionsOf } from '@naru/cli-kit/program'
import { type Client, NaruError } from '@naru/client'
import type { SchemaRegistryClient } from '@naru/serdes'
import { callWorker } from '../../connect/worker-connection.ts'
import { hasRegistry, isLocalCluster, withRegistry } from '../../schemas/registry-connection.ts'
import type { RegistryOptions } from '../../schemas/registry-options.ts'
import type { ServiceRequest } from '../../services/service-call.ts'
import type { connectOption } from '../options.ts'

export type SessionOptions = ConnectionOptions & RegistryOptions & OptionsOf<typeof connectOption>

/** How many requests that change nothing are in flight. */
export const concurrency = 16

export class Session {
  readonly client: Client
  readonly options: SessionOptions
  /** Maps an error of the client to a `Failure`. */
  readonly asFailure: (error: unknown) => unknown

  constructor(client: Client, options: SessionOptions, asFailure: (error: unknown) => unknown) {
    this.client = client
    this.options = options
    this.asFailure = asFailure
  }

  /** Undefined if only the default applies. */
  urlOf(service: 'registry' | 'connect'): string | undefined {
    const { options } = this
    const url = options[service] || (service === 'registry' && clientConfig(options).registry)
    return url || undefined
  }

  async withRegistry<T>(operation: string, use: (registry: SchemaRegistryClient) => Promise<T>) {
    if (!hasRegistry(this.options)) throw usageError(`Cannot ${operation}: --registry is required`)
    return withRegistry(this.options, operation, use)
  }

  /** The default worker serves only local clusters, as the default registry does. */
  async callWorker<T>(operation: string, request: ServiceRequest): Promise<T> {
    const url = this.urlOf('connect')
    if (url === undefined && !isLocalCluster(this.options))
      throw usageError(`Cannot ${operation}: --connect is required`)
    return callWorker<T>(
      { ...this.options, url: url ?? 'http://localhost:8083' },
      operation,
      request,
    )
  }
}

export function isDenial(error: unknown): boolean {
  return NaruError.is(error) && /_AUTHORIZATION_FAILED$/.test(error.kafka?.name ?? '')
}

/** Resolves with undefined if the caller may not make the request. */
export function unlessDenied<T>(request: Promise<T>): Promise<T | undefined> {
  return request.catch((error) => (isDenial(error) ? undefined : Promise.reject(error)))
}
