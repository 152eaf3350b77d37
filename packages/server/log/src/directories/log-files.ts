import type { FileSystem } from '@naru/base'
import { readFileIfPresent } from '../atomic-file.ts'
import { identityName, isLogFile } from '../file-names.ts'
import { join } from '../paths.ts'
import { decodeIdentity, type LogIdentity } from './log-identity.ts'

/** Lists a partition directory, without the entries that a log does not create. */
export async function listLogFiles(fileSystem: FileSystem, path: string): Promise<string[]> {
  return (await fileSystem.list(path)).filter(isLogFile)
}

/** The identity in a partition directory. Undefined when it is missing, corrupt or Kafka's. */
export async function readIdentity(
  fileSystem: FileSystem,
  path: string,
): Promise<LogIdentity | undefined> {
  const bytes = await readFileIfPresent(fileSystem, join(path, identityName))
  return bytes === undefined ? undefined : decodeIdentity(bytes)
}
