import { mapConcurrently } from '@naru/async'
import { type FileSystem, FileSystemError } from '@naru/base'
import {
  checkpointName,
  type DirectoryCheckpoint,
  decodeCheckpoint,
} from '../journal/checkpoint.ts'
import { join } from '../paths.ts'
import { isPartitionDirectoryName, logNameOf } from './directory-names.ts'
import { readIdentity } from './log-files.ts'
import { isFromCrashedRun, type LogIdentity } from './log-identity.ts'

interface MovedLog {
  readonly from: string
  readonly to: string
}

/** Finds logs that are absent from the log directory that wrote them, but present in another. */
export async function findMovedLogs(
  fileSystem: FileSystem,
  paths: readonly string[],
): Promise<MovedLog[]> {
  if (paths.length < 2) return []
  const directories = await Promise.all(
    paths.map(async (path) => {
      const bytes = await fileSystem.readFile(join(path, checkpointName)).catch(ignoreUnreadable)
      const names = new Set(await fileSystem.list(path).catch(ignoreUnreadable))
      return { path, names, owns: ownershipOf(bytes && decodeCheckpoint(bytes)) }
    }),
  )
  const moved: MovedLog[] = []
  for (const { path, names, owns } of directories) {
    await mapConcurrently([...names].filter(isPartitionDirectoryName), 16, async (name) => {
      const identity = await readIdentity(fileSystem, join(path, name)).catch(ignoreUnreadable)
      if (identity === undefined || logNameOf(name, identity) === undefined || owns(identity))
        return
      const origin = directories.find((other) => other.owns(identity) && !other.names.has(name))
      if (origin !== undefined) moved.push({ from: join(origin.path, name), to: join(path, name) })
    })
  }
  return moved
}

function ownershipOf(checkpoint: DirectoryCheckpoint | undefined): (log: LogIdentity) => boolean {
  if (checkpoint === undefined) return () => false
  const logIds = new Set(checkpoint.logs.map(({ logId }) => logId.toString('hex')))
  return (log) => logIds.has(log.logId) || isFromCrashedRun(log, checkpoint)
}

/** Recovery handles failed disks and foreign entries. */
function ignoreUnreadable(error: unknown): undefined {
  if (!(error instanceof FileSystemError)) throw error
}
