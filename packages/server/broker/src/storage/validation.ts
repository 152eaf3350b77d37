/**
 * Decides whether a broker may start on its directories, without any I/O. Each directory has a
 * `meta.properties` with its id, and a *manifest* that lists all directories of the node, so that a
 * missing disk is noticed. See docs/reference/BROKER-RESOURCES.md#data-directories.
 */

import { baselineCommit, type MetadataImage } from '@naru/metadata'
import { isGeneratedClusterId, publicClusterId } from '@naru/model'
import type { SourcedSetting } from '../config/addresses.ts'
import {
  type ManifestEntry,
  manifestName,
  metadataLogName,
  metaPropertiesName,
} from './directory-files.ts'
import type { InspectedDirectory } from './inspection.ts'

/** The directories are not safe to use. `hint` describes the remedy. */
export class DirectoryValidationError extends Error {
  override readonly name = 'DirectoryValidationError'
  readonly code:
    | 'IDENTITY_MISMATCH'
    | 'UNSUPPORTED_DIRECTORY'
    | 'OVERLAPPING_DIRECTORIES'
    | 'DIRECTORY_MISSING'
    | 'FEWER_SHARDS'
    | 'METADATA_SUPERSEDED'
    | 'RECOVERY_REJECTED'
  readonly hint: string

  constructor(code: DirectoryValidationError['code'], message: string, hint: string) {
    super(message)
    this.code = code
    this.hint = hint
  }
}

/** The remedy for data, or a cluster, that is too old to be upgraded to this version directly. */
export const upgradeHint = `Run commit ${baselineCommit} on every existing node with the same configuration, run naru cluster upgrade, and then start this version. See docs/guides/UPGRADES.md#earlier-versions`

export interface Expectations {
  readonly nodeId: number
  /** Whether other nodes can supply the metadata log. */
  readonly hasPeers: boolean
  /** Directories that the operator has declared lost. */
  readonly lostIds: readonly string[]
  /** `naru.cluster.id`; empty if any cluster will do. */
  readonly configuredClusterId: SourcedSetting
  /** The cluster id in the metadata log, once that is open. */
  readonly clusterId?: string
  /** Log directories of the last registration. Used when no directory has a manifest. */
  readonly registeredIds?: readonly string[]
}

export interface StoragePlan {
  readonly metadataDir: InspectedDirectory
  /** Undefined when the metadata directory needs a new id. */
  readonly metadataDirId: string | undefined
  /** Undefined for a node that has not joined a cluster yet. */
  readonly clusterId: string | undefined
  /** Directories of the node that were not found. Their replicas stay offline. */
  readonly missing: readonly ManifestEntry[]
}

type Directories = readonly InspectedDirectory[]

/** Throws DirectoryValidationError, or the FileSystemError of a required directory. */
export function validateDirectories(directories: Directories, expected: Expectations): StoragePlan {
  const metadataDir = directories.find((dir) => dir.isMetadataDir) as InspectedDirectory
  const logDirs = directories.filter((dir) => dir.isLogDir)
  if (metadataDir.error) throw metadataDir.error
  if (logDirs.every((dir) => dir.error)) throw logDirs[0]?.error
  for (const directory of directories) validateFormat(directory)
  for (const directory of directories) {
    validateOwner(directory, expected.nodeId)
    for (const other of directories) if (other !== directory) validateDistinct(directory, other)
  }
  for (const directory of directories) validateListed(directory, expected.lostIds)
  const clusterId = commonClusterId([metadataDir, ...logDirs], expected.clusterId)
  if (clusterId !== undefined) validateConfiguredId(clusterId, expected.configuredClusterId)
  if (!metadataDir.hasMetadataLog)
    validateEmptyMetadata(metadataDir, logDirs, { hasPeers: expected.hasPeers, clusterId })
  const missing = knownDirectories(metadataDir, logDirs, expected).filter(
    ({ id, isLogDir }) =>
      !(isLogDir ? logDirs : directories).some(({ meta }) => meta?.directoryId === id),
  )
  validateMounted(directories, missing, expected.lostIds)
  const metadataDirId = reusableId(metadataDir, expected.lostIds)
  return { metadataDir, metadataDirId, clusterId, missing }
}

function validateFormat(directory: InspectedDirectory): void {
  const { path, foreign, unsupportedFormat, hasLogs, hasMetadataLog } = directory
  if (foreign !== undefined && !hasLogs && !hasMetadataLog) {
    throw new DirectoryValidationError(
      'UNSUPPORTED_DIRECTORY',
      `${path} is a data directory of ${foreign.broker} (found ${foreign.entry})`,
      'Use an empty directory, which needs no formatting, and copy topics over the network',
    )
  }
  if (unsupportedFormat === 'earlier') {
    const message = `${path} has an older format than this version supports`
    throw new DirectoryValidationError('UNSUPPORTED_DIRECTORY', message, upgradeHint)
  }
  if (unsupportedFormat === 'newer') {
    throw new DirectoryValidationError(
      'UNSUPPORTED_DIRECTORY',
      `${path} has a newer format than this version supports`,
      'Run the version that last used the directory',
    )
  }
}

function validateOwner(directory: InspectedDirectory, nodeId: number): void {
  const { path, meta, manifest, hasLogs, hasMetadataLog } = directory
  if (meta?.nodeId !== undefined && meta.nodeId !== nodeId) {
    throw new DirectoryValidationError(
      'IDENTITY_MISMATCH',
      `${path} belongs to node.id ${meta.nodeId}, but this broker has node.id ${nodeId}`,
      `Start with node.id=${meta.nodeId}, or use this broker's own directory`,
    )
  }
  if (meta?.directoryId === undefined && (meta || hasLogs || hasMetadataLog)) {
    const id = manifest?.directories.find((entry) => entry.path === path)?.id
    throw new DirectoryValidationError(
      'IDENTITY_MISMATCH',
      `${path} holds data, but its ${metaPropertiesName} is missing or has no valid directory.id`,
      `Restore the file${id ? ` (the line directory.id=${id} is enough)` : ''}, or use an empty directory`,
    )
  }
}

/**
 * Rejects a directory whose own manifest lacks its id. With a damaged id, it would look like a new
 * directory with misplaced logs. Only a directory that was declared lost changes its id.
 */
function validateListed(
  { path, meta, manifest }: InspectedDirectory,
  lostIds: readonly string[],
): void {
  if (meta?.clusterId === undefined || manifest === undefined) return
  const ids = manifest.directories.map(({ id }) => id)
  if (ids.some((id) => id === meta.directoryId || lostIds.includes(id))) return
  throw new DirectoryValidationError(
    'IDENTITY_MISMATCH',
    `${path} has directory.id ${meta.directoryId}, but its ${manifestName} lists only ${ids.join(', ')}`,
    `One of the files is damaged. Correct ${metaPropertiesName}, or remove ${manifestName} if the id is right`,
  )
}

function validateDistinct(a: InspectedDirectory, b: InspectedDirectory): void {
  const overlap = (relation: string) =>
    new DirectoryValidationError(
      'OVERLAPPING_DIRECTORIES',
      `${a.path} ${relation} ${b.path}`,
      'List each directory once, and neither a copy nor a subdirectory of another',
    )
  if (a.realPath === b.realPath) throw overlap('is the same directory as')
  if (a.isLogDir && b.isLogDir && a.realPath.startsWith(`${b.realPath}/`))
    throw overlap('is inside')
  const id = a.meta?.directoryId
  if (id !== undefined && id === b.meta?.directoryId) throw overlap('has the same directory.id as')
}

function commonClusterId(directories: Directories, known: string | undefined): string | undefined {
  let expected = known
  for (const { path, meta, manifest } of directories) {
    for (const actual of [manifest?.clusterId, meta?.clusterId]) {
      expected ??= actual
      if (actual === undefined || actual === expected) continue
      throw new DirectoryValidationError(
        'IDENTITY_MISMATCH',
        `${path} belongs to cluster ${actual}, but this broker belongs to cluster ${expected}`,
        `Use the log.dirs of cluster ${expected}; or, to serve this data, the metadata.log.dir and the voters of cluster ${actual}`,
      )
    }
  }
  return expected
}

/** A generated id passes: earlier versions ignored CLUSTER_ID, and their data must still open. */
function validateConfiguredId(clusterId: string, { name, text, where }: SourcedSetting): void {
  const actual = publicClusterId(clusterId)
  if (text === '' || text === actual || isGeneratedClusterId(clusterId)) return
  throw new DirectoryValidationError(
    'IDENTITY_MISMATCH',
    `This node belongs to cluster ${actual}, but ${name} is ${text} (${where})`,
    `Change the setting to ${actual}, or remove it. For a new cluster, use empty directories on all nodes`,
  )
}

/** Starting without the metadata log would create a new cluster that knows none of the logs. */
function validateEmptyMetadata(
  { path }: InspectedDirectory,
  logDirs: Directories,
  { hasPeers, clusterId }: { hasPeers: boolean; clusterId: string | undefined },
): void {
  const metadataLogDir = logDirs.find((dir) => dir.hasMetadataLog)
  if (metadataLogDir !== undefined) {
    throw new DirectoryValidationError(
      'DIRECTORY_MISSING',
      `The metadata log is in ${metadataLogDir.path}, but is expected in ${path}`,
      `Set metadata.log.dir=${metadataLogDir.path}. It defaults to the first entry of log.dirs`,
    )
  }
  if (clusterId !== undefined && !hasPeers) throw metadataLogMissing(path, clusterId)
}

export function metadataLogMissing(path: string, clusterId: string): DirectoryValidationError {
  return new DirectoryValidationError(
    'DIRECTORY_MISSING',
    `The metadata log of cluster ${clusterId} is missing from ${path}, and no other node has a copy`,
    `Mount its disk, correct metadata.log.dir, or restore ${metadataLogName} from a backup (docs/guides/BACKUPS.md). For a new cluster, use empty directories`,
  )
}

/**
 * A voter is identified by its directory id (KIP-853). Without its metadata log it has lost its
 * votes and acknowledged entries, and must not rejoin the quorum under the same id.
 */
function reusableId(
  { path, meta, manifest, hasMetadataLog }: InspectedDirectory,
  lostIds: readonly string[],
): string | undefined {
  const id = meta?.directoryId
  if (id === undefined || hasMetadataLog || meta?.clusterId === undefined) return id
  if (manifest?.directories.find((entry) => entry.id === id)?.isMetadataDir === false) return id
  if (lostIds.includes(id)) return undefined
  throw new DirectoryValidationError(
    'DIRECTORY_MISSING',
    `The metadata log is missing from ${path}`,
    `Put ${metadataLogName} back. To fetch it from the quorum instead, start with naru.lost.directory.ids=${[...lostIds, id].join(',')}; the partition logs are kept. See docs/guides/RECOVERY.md`,
  )
}

function knownDirectories(
  metadataDir: InspectedDirectory,
  logDirs: Directories,
  { registeredIds = [], lostIds }: Expectations,
): ManifestEntry[] {
  // The metadata directory is required for every startup, so its copy is never stale.
  const manifest = metadataDir.manifest ?? logDirs.find((dir) => dir.manifest)?.manifest
  const known: readonly ManifestEntry[] =
    manifest?.directories ?? registeredIds.map((id) => ({ id, path: null, isLogDir: true }))
  return known.filter(({ id, isDrained }) => !lostIds.includes(id) && isDrained !== true)
}

/** Whether a missing directory was removed from `log.dirs`, and has no replica assigned to it. */
export function isRetired(
  { id, path }: ManifestEntry,
  { nodeId, logDirs }: { nodeId: number; logDirs: readonly string[] },
  { brokers, topics }: MetadataImage,
): boolean {
  if (path === null || logDirs.includes(path)) return false
  if (brokers.get(nodeId)?.directories.includes(id) !== true) return false
  return [...topics.values()].every(({ partitions }) =>
    partitions.every(({ directories }) => !directories.includes(id)),
  )
}

/** An unmounted disk looks exactly like a replacement disk, so the operator must decide. */
function validateMounted(
  directories: Directories,
  missing: readonly ManifestEntry[],
  lostIds: readonly string[],
): void {
  const blank = directories.find(({ error, meta }) => !error && !meta)
  const unexplained = missing.filter(
    ({ path }) => !directories.some((dir) => dir.error && dir.path === path),
  )
  if (blank === undefined || unexplained.length === 0) return
  const names = unexplained.map(({ id, path }) => (path ? `${id} (last seen at ${path})` : id))
  const ids = [...lostIds, ...unexplained.map(({ id }) => id)]
  throw new DirectoryValidationError(
    'DIRECTORY_MISSING',
    `${blank.path} has no ${metaPropertiesName}, and directory ${names.join(', ')} is missing`,
    `Mount the disk or correct the path. If the disk was replaced and its data is gone, start with naru.lost.directory.ids=${ids.join(',')}`,
  )
}
