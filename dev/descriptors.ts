import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))

/**
 * Descriptors of the public services, for server reflection. Built by the compiler because
 * proto-loader's descriptors lose imports and maps.
 */
export function descriptors(): Buffer {
  const build = (...args: string[]) =>
    execFileSync(
      'node_modules/.bin/buf',
      ['build', ...args, '--as-file-descriptor-set', '-o', '-'],
      {
        cwd: root,
      },
    )
  // Concatenated FileDescriptorSets decode as a single set.
  return Buffer.concat([
    build('--path', 'proto/naru/admin', '--path', 'proto/naru/v1'),
    build('node_modules/grpc-health-check/proto', '--exclude-source-info'),
    build('--path', 'proto/google/rpc/error_details.proto', '--exclude-source-info'),
  ])
}
