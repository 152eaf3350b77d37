import type {
  Server,
  ServerDuplexStream,
  ServiceDefinition,
  UntypedServiceImplementation,
} from '@grpc/grpc-js'
import { ReflectionService } from '@grpc/reflection'
import { readDescriptorSet } from '@naru/proto'
import { readWhenFlowing } from '@naru/rpc'
import protobuf from 'protobufjs/minimal.js'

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
        readInLockstep(call)
        handler(call)
      },
    })
  }
}

/** The library ignores backpressure, so a request is read only once the last response is sent. */
function readInLockstep(call: ServerDuplexStream<object, object>): void {
  readWhenFlowing(call)
  const write = call.write.bind(call)
  call.write = (response: object) => {
    call.pause()
    return write(response, () => call.resume())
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
  const fileDescriptorProtos: Uint8Array[] = []
  const reader = protobuf.Reader.create(readDescriptorSet())
  // A FileDescriptorSet has a single repeated field, whose elements are needed still encoded.
  while (reader.pos < reader.len) fileDescriptorProtos.push(reader.skip().bytes())
  return new ReflectionService({ '': { fileDescriptorProtos } as never })
}
