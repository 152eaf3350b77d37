/**
 * The keys of a remote log: `logs/ID/PARTITION/manifest`, and beside it the segments and pages,
 * each named `END_OFFSET-SEQUENCE-RANDOM.KIND`. They are listed in the order of their end offsets.
 */
import type { Random } from '@naru/base'
import type { Manifest } from './manifest.ts'

export const manifestName = 'manifest'

const objectName = /^(\d{20})-(\d+)-[0-9a-f]{16}\.(?:segment|page)$/

/** The prefix of all partitions of the remote log `id`. */
export function remoteLogPrefix(id: string): string {
  return `logs/${id}/`
}

export function partitionPrefix(id: string, partition: number): string {
  return `${remoteLogPrefix(id)}${partition}/`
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
