import type { SinkRecord } from '@naru/connect-api'

/** Decides which file a record goes to. */
export interface Layout {
  /**
   * The time by which files are partitioned and rotated, in epoch milliseconds.
   * @throws DataError
   */
  timestampOf(record: SinkRecord): number
  /**
   * Records of one topic partition share a file only if they are in the same group.
   * @throws DataError
   */
  groupOf(record: SinkRecord, timestamp: number): string
  /** The path without extension. It must be unique for the partition and offset of `first`. */
  pathOf(group: string, first: FirstRecord, lastOffset: bigint): string
}

export type FirstRecord = Pick<SinkRecord, 'originalTopic' | 'partition' | 'offset'>

/** Escapes a path segment as Hive does, so that data cannot add or leave directories. */
export function escapeSegment(text: string): string {
  return text
    .toWellFormed()
    .replace(/["#%'*/:=?[\\\]^{\p{Cc}]|^\.(?=\.?$)/gu, (character) =>
      Buffer.from(character).toString('hex').toUpperCase().replace(/../g, '%$&'),
    )
}

/** Joins paths, dropping empty segments. */
export function joinPath(...paths: string[]): string {
  return paths
    .flatMap((path) => path.split('/'))
    .filter((segment) => segment !== '')
    .join('/')
}
