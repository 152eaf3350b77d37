/** The connections to a cluster and its services. */
import { type ConnectionOptions, givenAddress } from '@naru/cli-kit/client'
import type { OptionsOf } from '@naru/cli-kit/program'
import { type Client, NaruError } from '@naru/client'
import type { SchemaRegistryClient } from '@naru/serdes'
import { workerCaller } from '../../connect/worker-connection.ts'
import { withRegistry } from '../../schemas/registry-connection.ts'
import type { RegistryOptions } from '../../schemas/registry-options.ts'
import { endpoints } from '../../services/endpoints.ts'
import type { ServiceRequest } from '../../services/service-call.ts'
import type { connectOption } from '../options.ts'

export type SessionOptions = ConnectionOptions & RegistryOptions & OptionsOf<typeof connectOption>

/** How many requests that change nothing are in flight. */
export const concurrency = 16

const callWorker = workerCaller('--connect')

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
    return givenAddress(endpoints[service], this.options[service], this.options)?.text
  }

  async withRegistry<T>(operation: string, use: (registry: SchemaRegistryClient) => Promise<T>) {
    return withRegistry(this.options, operation, use)
  }

  async callWorker<T>(operation: string, request: ServiceRequest): Promise<T> {
    const { connect: url, ...options } = this.options
    return callWorker<T>(url === undefined ? options : { ...options, url }, operation, request)
  }
}

export function isDenial(error: unknown): boolean {
  return NaruError.is(error) && /_AUTHORIZATION_FAILED$/.test(error.kafka?.name ?? '')
}

/** Resolves with undefined if the caller may not make the request. */
export function unlessDenied<T>(request: Promise<T>): Promise<T | undefined> {
  return request.catch((error) => (isDenial(error) ? undefined : Promise.reject(error)))
}

/** Resolves with undefined if the brokers are too old for the request. */
export function unlessUnsupported<T>(request: Promise<T>): Promise<T | undefined> {
  return request.catch((error) =>
    NaruError.is(error, 'NARU_UNSUPPORTED') ? undefined : Promise.reject(error),
  )
}
