/** The files that tie a directory to a node, to a cluster, and to the node's other directories. */
import { crc32c } from '@naru/base'
import { joinBaseDir, stripBaseDir } from '@naru/model'

export const metaPropertiesName = 'meta.properties'
export const manifestName = 'naru-directories.json'
/** The subdirectory of `metadata.log.dir` that holds the metadata log. */
export const metadataLogName = '__cluster_metadata'
/** The version of both files. */
export const formatVersion = 1

/** Kafka's `meta.properties`. */
export interface MetaProperties {
  readonly version: number
  readonly nodeId: number | undefined
  /** Undefined until the node has joined a cluster. */
  readonly clusterId: string | undefined
  readonly directoryId: string | undefined
}

/** Lists all directories of the node. Each holds a copy, so any disk reveals which are missing. */
export interface Manifest {
  readonly version: number
  readonly clusterId: string
  readonly directories: readonly ManifestEntry[]
}

export interface ManifestEntry {
  readonly id: string
  /**
   * Last known path, which the file holds relative to `naru.base.dir` if it is inside. Null if the
   * directory appears only in the cluster metadata.
   */
  readonly path: string | null
  /** False for a directory that holds only the metadata log. */
  readonly isLogDir: boolean
  readonly isMetadataDir?: boolean
  /**
   * The directory was cordoned and empty at the last shutdown, so it may be removed or replaced.
   */
  readonly isDrained?: boolean
}

export function parseMetaProperties(text: string): MetaProperties {
  const nodeId = /^node\.id=(\d+)$/m.exec(text)?.[1]
  return {
    version: Number(/^version=(\d+)$/m.exec(text)?.[1] ?? formatVersion),
    nodeId: nodeId === undefined ? undefined : Number(nodeId),
    // As in Java's properties files, the last value wins. A file of an early version may have two,
    // and an upgrade does not rewrite it.
    clusterId: [...text.matchAll(/^cluster\.id=(\S+)$/gm)].at(-1)?.[1],
    directoryId: /^directory\.id=([\w-]{22})$/m.exec(text)?.[1],
  }
}

export function formatMetaProperties(
  nodeId: number,
  directoryId: string,
  clusterId?: string,
): string {
  const cluster = clusterId === undefined ? '' : `cluster.id=${clusterId}\n`
  return `version=${formatVersion}\nnode.id=${nodeId}\n${cluster}directory.id=${directoryId}\n`
}

/** Undefined when corrupt: the other copies or the broker's registration take its place. */
export function parseManifest(text: string, baseDir?: string): Manifest | undefined {
  try {
    const { crc, ...fields } = JSON.parse(text) ?? {}
    // The checksum is optional, because older versions neither write nor check it.
    if (crc !== undefined && crc !== crcOf(fields)) return undefined
    const { version, clusterId, directories } = fields
    if (version > formatVersion) return { version, clusterId: '', directories: [] }
    const isValid =
      typeof clusterId === 'string' &&
      Array.isArray(directories) &&
      directories.every((entry) => /^[\w-]{22}$/.test(entry?.id))
    if (!isValid) return undefined
    return { version, clusterId, directories: mapPaths(directories, baseDir, joinBaseDir) }
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

export function formatManifest(
  clusterId: string,
  entries: readonly ManifestEntry[],
  baseDir?: string,
): string {
  const directories = mapPaths(entries, baseDir, stripBaseDir)
  const fields = { version: formatVersion, clusterId, directories }
  return `${JSON.stringify({ ...fields, crc: crcOf(fields) }, undefined, 2)}\n`
}

function crcOf(fields: object): number {
  return crc32c(Buffer.from(JSON.stringify(fields)))
}

function mapPaths(
  entries: readonly ManifestEntry[],
  baseDir: string | undefined,
  map: typeof joinBaseDir,
): ManifestEntry[] {
  return entries.map((entry) =>
    typeof entry.path === 'string' ? { ...entry, path: map(baseDir, entry.path) } : entry,
  )
}
