/**
 * Marks a metadata log as superseded. The broker then does not start until `naru quorum rejoin`.
 * Without the mark, it could revive the old cluster together with other brokers that have the old
 * metadata.
 */
import type { FileSystem } from '@naru/base'
import type { MetadataNodeOptions } from '@naru/consensus'
import { readFileIfPresent, replaceFile } from '@naru/log'
import type { BrokerOptions } from '../context.ts'
import { metadataLogName } from '../storage/directory-files.ts'
import { DirectoryValidationError } from '../storage/validation.ts'

const fileName = 'superseded'

/** The time of the recovery in epoch milliseconds, 0 if it is illegible, or undefined. */
export async function readSuperseded(
  fileSystem: FileSystem,
  directory: string,
): Promise<bigint | undefined> {
  const content = await readFileIfPresent(fileSystem, `${directory}/${fileName}`)
  return content && BigInt(/^\d{1,15}$/m.exec(content.toString())?.[0] ?? 0)
}

export function markSuperseded(
  fileSystem: FileSystem,
  directory: string,
  recoveredAtMs: bigint,
): Promise<void> {
  return replaceFile(fileSystem, `${directory}/${fileName}`, Buffer.from(`${recoveredAtMs}\n`))
}

export async function clearSuperseded(fileSystem: FileSystem, directory: string): Promise<void> {
  await fileSystem.remove(`${directory}/${fileName}`)
  await fileSystem.syncDirectory(directory)
}

export async function assertNotSuperseded({ config, fileSystem }: BrokerOptions): Promise<void> {
  const directory = `${config.metadataDir}/${metadataLogName}`
  if ((await readSuperseded(fileSystem, directory)) !== undefined) throw supersededError(directory)
}

/** Marks the log and ends the process, at the first peer of this cluster with a later recovery. */
export function fenceWhenSuperseded(
  { config, fileSystem, logger, onFatal }: BrokerOptions,
  clusterId: string | undefined,
): MetadataNodeOptions['onSuperseded'] {
  const directory = `${config.metadataDir}/${metadataLogName}`
  let isFenced = false
  return (peer) => {
    // A connection does not prove the same cluster, since peers without a cluster id may connect.
    if (isFenced || peer.clusterId !== (clusterId ?? peer.clusterId)) return
    isFenced = true
    void markSuperseded(fileSystem, directory, BigInt(peer.recoveredAtMs))
      .catch((err: unknown) => logger.error('superseded-file-not-written', { directory, err }))
      .then(() => onFatal(supersededError(directory)))
  }
}

function supersededError(directory: string): DirectoryValidationError {
  return new DirectoryValidationError(
    'METADATA_SUPERSEDED',
    `The metadata log in ${directory} is superseded: the quorum was recovered without it`,
    "Run `naru quorum rejoin` with this broker's config, which keeps its partition logs; see docs/guides/RECOVERY.md",
  )
}
