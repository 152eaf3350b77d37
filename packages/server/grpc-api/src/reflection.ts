import { readFileSync } from 'node:fs'
import type {
  Server,
  ServerDuplexStream,
  ServiceDefinition,
  UntypedServiceImplementation,
} from '@grpc/grpc-js'
import { ReflectionService } from '@grpc/reflection'
import { ByteReader } from '@naru/base'
import { protoDirectory } from '@naru/proto'

const descriptorSet = `${protoDirectory}/descriptors.binpb`

/** Tag of the only field of `google.protobuf.FileDescriptorSet` (1, length-delimited). */
const fileTag = 0x0a

const method = 'ServerReflectionInfo'

/**
 * Adds server reflection. Only tools use it, so the descriptors are loaded on the first request.
 */
export function addReflection(server: Server): void {
  let prepared: readonly Version[] | undefined
  for (const [index, { definition }] of versionsOf(new ReflectionService({})).entries()) {
    server.addService(definition, {
      [method]: (call: ServerDuplexStream<object, object>) => {
        prepared ??= versionsOf(fullService())
        const handler = prepared[index]?.implementation[method] as (stream: typeof call) => void
        handler(call)
      },
    })
  }
}

/** One version of the reflection service: v1 or v1alpha. */
interface Version {
  readonly definition: ServiceDefinition
  readonly implementation: UntypedServiceImplementation
}

function versionsOf(service: ReflectionService): Version[] {
  const versions: Version[] = []
  const addService: Server['addService'] = (definition, implementation) => {
    versions.push({ definition, implementation })
  }
  service.addToServer({ addService })
  return versions
}

function fullService(): ReflectionService {
  const fileDescriptorProtos: Buffer[] = []
  const reader = new ByteReader(readFileSync(descriptorSet))
  while (reader.remaining > 0) {
    if (reader.int8() !== fileTag)
      throw new Error('proto/descriptors.binpb is not a FileDescriptorSet')
    fileDescriptorProtos.push(reader.bytes(reader.unsignedVarint()))
  }
  return new ReflectionService({ '': { fileDescriptorProtos } as never })
}
