import { print } from '@naru/cli-kit'
import { exportArchive } from '../schemas/archive.ts'
import { type RegistryOptions, withRegistry } from '../schemas/registry-connection.ts'

export async function run(options: RegistryOptions): Promise<void> {
  const archive = await withRegistry(options, 'export schemas', exportArchive)
  await print(`${JSON.stringify(archive, undefined, 2)}\n`)
}
