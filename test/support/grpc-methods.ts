import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import protobuf from 'protobufjs'
import descriptor from 'protobufjs/ext/descriptor.js'
import { root } from './sources.ts'

/** Every method that the broker offers through reflection. */
export function grpcMethods(): protobuf.Method[] {
  const bytes = readFileSync(join(root, 'proto/descriptors.binpb'))
  const set = descriptor.FileDescriptorSet.decode(bytes) as unknown as { file: { name: string }[] }
  // The descriptor set contains duplicates of the well-known types.
  const file = [...new Map(set.file.map((entry) => [entry.name, entry])).values()]
  return methodsIn(protobuf.Root.fromDescriptor({ file }).resolveAll())
}

function methodsIn(node: protobuf.ReflectionObject): protobuf.Method[] {
  if (node instanceof protobuf.Service) return node.methodsArray
  return node instanceof protobuf.Namespace ? node.nestedArray.flatMap(methodsIn) : []
}
