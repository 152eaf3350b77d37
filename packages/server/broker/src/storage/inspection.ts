/** The read-only first phase of startup: inspects the configured directories. */
import { type FileSystem, FileSystemError } from '@naru/base'
import { checkpointName, readFileIfPresent, unsupportedCheckpointFormat } from '@naru/log'
import type { BrokerConfig } from '../config/config.ts'
import {
  formatVersion,
  type Manifest,
  type MetaProperties,
  manifestName,
  metadataLogName,
  metaPropertiesName,
  parseManifest,
  parseMetaProperties,
} from './directory-files.ts'

interface Contents {
  readonly path: string
  readonly realPath: string
  /** Why the directory cannot be read. Nothing below is set then. */
  readonly error?: FileSystemError
  readonly meta?: MetaProperties | undefined
  readonly manifest?: Manifest | undefined
  readonly hasLogs?: boolean
  readonly hasMetadataLog?: boolean
  /** Set if one of the files has a format that this version cannot read. */
  readonly unsupportedFormat?: 'earlier' | 'newer' | undefined
  /** Another broker that has used the directory, and an entry that only that broker creates. */
  readonly foreign?: { readonly broker: string; readonly entry: string } | undefined
}

export interface InspectedDirectory extends Contents {
  readonly isLogDir: boolean
  readonly isMetadataDir: boolean
}

/** What remains of a metadata log after `rm *`. */
const metadataSubdirectories = ['snapshots', 'timeline', 'coordinators']

const kafkaFiles = [
  '__cluster_metadata-0',
  'bootstrap.checkpoint',
  '.kafka_cleanshutdown',
  'recovery-point-offset-checkpoint',
  'replication-offset-checkpoint',
  'log-start-offset-checkpoint',
  'cleaner-offset-checkpoint',
]

/** Redpanda's internal logs, which it creates at its first start. */
const redpandaLogs = ['controller', 'kvstore']

/** One entry per log directory, plus one for the metadata directory unless it is among them. */
export async function inspectDirectories(
  fileSystem: FileSystem,
  { baseDir, logDirs, metadataDir }: Pick<BrokerConfig, 'baseDir' | 'logDirs' | 'metadataDir'>,
): Promise<InspectedDirectory[]> {
  const logs = await Promise.all(logDirs.map((path) => inspect(fileSystem, path, baseDir)))
  const metadata =
    logs.find(({ path }) => path === metadataDir) ??
    (await inspect(fileSystem, metadataDir, baseDir))
  const shared = logs.find(({ realPath }) => realPath === metadata.realPath)
  const inspected = logs.map((dir) => ({
    ...dir,
    isLogDir: true,
    isMetadataDir: dir === shared,
  }))
  return shared ? inspected : [{ ...metadata, isLogDir: false, isMetadataDir: true }, ...inspected]
}

/** Whether an error indicates a disk failure rather than a bug or resource exhaustion. */
export function isDiskFailure(error: unknown): error is FileSystemError {
  return error instanceof FileSystemError && !error.isResourceExhausted
}

async function inspect(fileSystem: FileSystem, path: string, baseDir?: string): Promise<Contents> {
  try {
    return await readContents(fileSystem, path, baseDir)
  } catch (error) {
    if (isDiskFailure(error)) return { path, realPath: path, error }
    throw error
  }
}

async function readContents(
  fileSystem: FileSystem,
  path: string,
  baseDir?: string,
): Promise<Contents> {
  const list = async (directory: string): Promise<string[]> =>
    (await fileSystem.stat(directory)) === undefined ? [] : fileSystem.list(directory)
  const read = (name: string) => readFileIfPresent(fileSystem, `${path}/${name}`)
  const names = await list(path)
  const [metaBytes, manifestBytes, checkpoint] = await Promise.all(
    [metaPropertiesName, manifestName, checkpointName].map(read),
  )
  const meta = metaBytes && parseMetaProperties(metaBytes.toString())
  const manifest = manifestBytes && parseManifest(manifestBytes.toString(), baseDir)
  // Kafka's lock is a file, ours a directory. Version 0 is from Kafka's ZooKeeper mode.
  const kafkaLock =
    (await fileSystem.stat(`${path}/.lock`))?.isDirectory === false ? '.lock' : undefined
  const kafkaMeta = meta?.version === 0 ? metaPropertiesName : undefined
  const kafkaFile = kafkaFiles.find((name) => names.includes(name)) ?? kafkaLock ?? kafkaMeta
  const hasRedpanda =
    names.includes('redpanda') && (await fileSystem.stat(`${path}/redpanda`))?.isDirectory
  const redpandaLog = (hasRedpanda ? await list(`${path}/redpanda`) : []).find((name) =>
    redpandaLogs.includes(name),
  )
  let foreign: Contents['foreign']
  if (kafkaFile !== undefined) foreign = { broker: 'Apache Kafka', entry: kafkaFile }
  else if (redpandaLog !== undefined)
    foreign = { broker: 'Redpanda', entry: `redpanda/${redpandaLog}` }
  const isNewer = Math.max(meta?.version ?? 0, manifest?.version ?? 0) > formatVersion
  return {
    path,
    realPath: await fileSystem.realPath(path),
    meta,
    manifest,
    hasLogs: checkpoint !== undefined,
    hasMetadataLog: (await list(`${path}/${metadataLogName}`)).some(
      (name) => !metadataSubdirectories.includes(name),
    ),
    unsupportedFormat: isNewer ? 'newer' : checkpoint && unsupportedCheckpointFormat(checkpoint),
    foreign,
  }
}
