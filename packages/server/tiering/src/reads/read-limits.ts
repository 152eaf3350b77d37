import type { TieringSettings } from '../ports.ts'

/** Charged for each download besides its content. */
export const entryOverheadBytes = 1_024

/** The sizes that follow from a broker's settings. */
export interface ReadLimits {
  readonly capacityBytes: number
  /** A request may take this much even for a single record. */
  readonly minBlockBytes: number
  /** The size of the largest request, unless one chunk is larger. */
  readonly maxBlockBytes: number
  /** What the smallest download counts for, because its cost is the round trip. */
  readonly minLeaseBytes: number
  /** Bounds the sockets. Large downloads are bounded by their bytes long before this. */
  readonly maxDownloads: number
}

export function readLimitsOf(
  settings: Pick<TieringSettings, 'cacheBytes' | 'chunkBytes'>,
): ReadLimits {
  const { cacheBytes, chunkBytes } = settings
  const maxBlockBytes = Math.min(4 << 20, Math.ceil(cacheBytes / 8))
  return {
    capacityBytes: cacheBytes,
    minBlockBytes: Math.min(chunkBytes, maxBlockBytes),
    maxBlockBytes,
    minLeaseBytes: Math.min(64 << 10, Math.ceil(cacheBytes / 1_024)),
    maxDownloads: 128,
  }
}
