import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import type { MessageTypeDefinition, MethodDefinition, PackageDefinition } from '@grpc/proto-loader'
import type * as google from './generated/google.ts'
import { type Services, serviceFiles } from './generated/services.ts'
import type { RequestOf, ResponseOf, ServiceName } from './service-types.ts'

type ProtoLoader = typeof import('@grpc/proto-loader')

const packaged = new URL('../proto', import.meta.url)

/** The import root of the .proto files: in this package if installed, else in the repository. */
export const protoDirectory: string = fileURLToPath(
  existsSync(packaged) ? packaged : new URL('../../../../proto', import.meta.url),
)

/** Must match the generator flags in dev/proto-types.ts. */
const options = { includeDirs: [protoDirectory], longs: String, enums: String, defaults: true }

const cache = new Map<string, PackageDefinition>()

function load(file: string): PackageDefinition {
  const definitions = cache.get(file) ?? parse(file)
  cache.set(file, definitions)
  return definitions
}

function parse(file: string): PackageDefinition {
  if (!existsSync(`${protoDirectory}/${file}`)) {
    throw new Error(`gRPC needs ${file}, which a bundle lacks: mark the @naru packages as external`)
  }
  // Loaded here, because a single broker imports this package, but may never parse a file.
  const loader: ProtoLoader = createRequire(import.meta.url)('@grpc/proto-loader')
  return loader.loadSync(file, options)
}

/** Returns everything that the file of a service defines or imports, by fully qualified name. */
export function loadDefinitions(service: ServiceName): PackageDefinition {
  return load(serviceFiles[service])
}

type ServiceDefinition<S extends ServiceName> = {
  readonly [M in keyof Services[S]]: MethodDefinition<RequestOf<S, M>, ResponseOf<S, M>>
}

/** Returns the path and codecs of each method of a service. */
export function loadService<S extends ServiceName>(service: S): ServiceDefinition<S> {
  return loadDefinitions(service)[service] as ServiceDefinition<S>
}

interface StatusMessages {
  Status: google.Status
  BadRequest: google.BadRequest
  ErrorInfo: google.ErrorInfo
  Help: google.Help
  RequestInfo: google.RequestInfo
  RetryInfo: google.RetryInfo
}

/** Returns the codec of `google.rpc.Status` or of one of its error details. */
export function loadStatusCodec<Name extends keyof StatusMessages>(name: Name) {
  type Message = StatusMessages[Name]
  const definitions = load(`google/rpc/${name === 'Status' ? 'status' : 'error_details'}.proto`)
  return definitions[`google.rpc.${name}`] as MessageTypeDefinition<Message, Message>
}

/** Returns the encoded `FileDescriptorSet` of the public services, for server reflection. */
export function readDescriptorSet(): Buffer {
  return readFileSync(`${protoDirectory}/descriptors.binpb`)
}
