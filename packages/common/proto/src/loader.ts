import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { loadSync, type MethodDefinition, type PackageDefinition } from '@grpc/proto-loader'
import { type Services, serviceFiles } from './generated/services.ts'
import type { RequestOf, ResponseOf, ServiceName } from './service-types.ts'

const packaged = new URL('../proto', import.meta.url)

/** The import root of the .proto files: in this package if installed, else in the repository. */
export const protoDirectory: string = fileURLToPath(
  existsSync(packaged) ? packaged : new URL('../../../../proto', import.meta.url),
)

/** Must match the generator flags in dev/proto-types.ts. */
const options = { includeDirs: [protoDirectory], longs: String, enums: String, defaults: true }

const cache = new Map<ServiceName, PackageDefinition>()

/** Returns everything that the file of a service defines or imports, by fully qualified name. */
export function loadDefinitions(service: ServiceName): PackageDefinition {
  const definitions = cache.get(service) ?? loadSync(serviceFiles[service], options)
  cache.set(service, definitions)
  return definitions
}

type ServiceDefinition<S extends ServiceName> = {
  readonly [M in keyof Services[S]]: MethodDefinition<RequestOf<S, M>, ResponseOf<S, M>>
}

/** Returns the path and codecs of each method of a service. */
export function loadService<S extends ServiceName>(service: S): ServiceDefinition<S> {
  return loadDefinitions(service)[service] as ServiceDefinition<S>
}
