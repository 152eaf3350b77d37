/**
 * The keys of a remote log: `logs/ID/PARTITION/manifest`, and beside it the segments and pages,
 * each named `END_OFFSET-SEQUENCE-RANDOM.KIND`. They are listed in the order of their end offsets.
 *
 * An object is uploaded before the manifest (`manifest.ts`) lists it, so an unlisted object may
 * still be needed. SEQUENCE is the only version of the manifest that may add the object. Once that
 * version or a later one exists without it, the object can safely be deleted.
 *
 * Rule T7 is in docs/internals/TIERED-STORAGE.md.
 */
import type { Random } from '@naru/base'
import type { Manifest } from './manifest.ts'

export const manifestName = 'manifest'

const objectName = /^(\d{20})-(\d+)-[0-9a-f]{16}\.(?:segment|page)$/

/** Holds the remote logs of tiered topics, by remote log id. */
export const logsRoot = 'logs/'
/** Holds the backups of compacted topics, by topic id. They have the format of remote logs. */
export const backupsRoot = 'backups/topics/'

export type Root = typeof logsRoot | typeof backupsRoot

/** The prefix of all partitions of the remote log `id`. */
export function remoteLogPrefix(id: string, root: Root = logsRoot): string {
  return `${root}${id}/`
}

export function partitionPrefix(id: string, partition: number, root?: Root): string {
  return `${remoteLogPrefix(id, root)}${partition}/`
}

export interface ObjectName {
  readonly endOffset: bigint
  /** The sequence of the only manifest write that can add the object. */
  readonly sequence: bigint
}

/** Names an object that the successor of `manifest` is to add. */
export function newObjectName(
  manifest: Manifest,
  { kind, endOffset }: { kind: 'segment' | 'page'; endOffset: bigint },
  random: Pick<Random, 'bytes'>,
): string {
  const unique = random.bytes(8).toString('hex')
  return `${String(endOffset).padStart(20, '0')}-${manifest.sequence + 1n}-${unique}.${kind}`
}

/** Undefined unless `name` is that of a segment or a page. */
export function parseObjectName(name: string): ObjectName | undefined {
  const [, endOffset, sequence] = objectName.exec(name) ?? []
  if (endOffset === undefined || sequence === undefined) return undefined
  return { endOffset: BigInt(endOffset), sequence: BigInt(sequence) }
}

/**
 * Rule T7: whether `name` is an object of ours that no later manifest can list. `manifest` may be
 * any version that was in the bucket, and `listed` has the names in it and in its pages.
 */
export function isGarbage(
  manifest: Manifest,
  listed: Pick<ReadonlySet<string>, 'has'>,
  name: string,
): boolean {
  const parsed = parseObjectName(name)
  return parsed !== undefined && parsed.sequence <= manifest.sequence && !listed.has(name)
}
