import { exitCodes, Failure, messageOf, type ResourceType, usageError } from '@naru/cli-kit'
import {
  type ConnectionOptions,
  clientConfig,
  findServiceUrl,
  requireServiceUrl,
} from '@naru/cli-kit/client'
import { secureFetch } from '@naru/client'
import { SchemaError, SchemaRegistryClient, SchemaRegistryError } from '@naru/serdes'
import { endpoints } from '../services/endpoints.ts'
import type { RegistryOptions } from './registry-options.ts'

/** Schema ids mean nothing outside their registry, so the default serves only local clusters. */
export function hasRegistry(options: RegistryOptions & ConnectionOptions): boolean {
  return findServiceUrl(endpoints.registry, options.registry, options) !== undefined
}

export function connectRegistry(options: RegistryOptions, retries = 3): SchemaRegistryClient {
  const config = clientConfig(options)
  const urls = requireServiceUrl(endpoints.registry, options.registry, options)
  const fetch = config.file === undefined ? undefined : secureFetch(config.security())
  try {
    return new SchemaRegistryClient({
      urls,
      retries,
      fetch,
      requestTimeoutMs: options.timeout,
      skipRules: options.skipRules,
    })
  } catch (error) {
    throw usageError(messageOf(error))
  }
}

/** Runs a command with a registry client. Errors are reported as "Cannot `operation`". */
export async function withRegistry<T>(
  options: RegistryOptions,
  operation: string,
  command: (registry: SchemaRegistryClient) => Promise<T>,
): Promise<T> {
  try {
    return await command(connectRegistry(options))
  } catch (error) {
    throw registryFailure(operation, error)
  }
}

/** The status 404 is not enough, because a wrong URL has it too. */
const subjectNotFound = 40401

/** With `--permanent`, a soft-deleted subject exists. `version` narrows it to that version. */
export const subjectType: ResourceType<
  RegistryOptions & { readonly permanent?: boolean; readonly version?: number | undefined }
> = {
  noun: 'subject',
  exists: (subject, { permanent: deleted = false, version, ...options }) =>
    withRegistry(options, `find subject ${subject}`, async (registry) => {
      try {
        const versions = await registry.listVersions(subject, { deleted })
        return versions.some((number) => number === (version ?? number))
      } catch (error) {
        if (error instanceof SchemaRegistryError && error.errorCode === subjectNotFound)
          return false
        throw error
      }
    }),
}

export function registryFailure(operation: string, cause: unknown): unknown {
  const message = `Cannot ${operation}: ${messageOf(cause)}`
  if (cause instanceof SchemaError) return new Failure('INVALID_SCHEMA', message, { cause })
  if (!(cause instanceof SchemaRegistryError)) return cause
  if (cause.retriable) {
    return new Failure('REGISTRY_UNAVAILABLE', message, { cause, exitCode: exitCodes.unreachable })
  }
  if (cause.status === 409) return new Failure('INCOMPATIBLE_SCHEMA', message, { cause })
  return new Failure(cause.errorCode === 42201 ? 'INVALID_SCHEMA' : 'REGISTRY_REJECTED', message, {
    cause,
  })
}
