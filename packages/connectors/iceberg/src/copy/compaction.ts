/**
 * Chooses the data files to rewrite, so that a copied table needs no other engine to stay small.
 */

export interface FileUsage {
  readonly partitionId: string
  readonly bytes: number
  readonly rows: number
  readonly deletedRows: number
}

/**
 * This many files of a similar size are merged, so a row is rewritten a logarithmic number of
 * times.
 */
const filesPerTier = 8
const firstTierBytes = 64 << 10
const maxSmallFileBytes = 32 << 20
/** Bounds the time of one commit. The first group may exceed it. */
const maxBytesPerCommit = 64 << 20

/** Returns the groups of files to rewrite together: the small ones, and the half-deleted ones. */
export function planCompaction<File extends FileUsage>(
  files: readonly File[],
  targetFileBytes: number,
): File[][] {
  const liveBytes = (file: File) => file.bytes * (1 - file.deletedRows / Math.max(file.rows, 1))
  const tierOf = (file: File) =>
    Math.max(0, Math.ceil(Math.log2(liveBytes(file) / firstTierBytes) / Math.log2(filesPerTier)))
  const small = files.filter((it) => it.bytes < Math.min(targetFileBytes / 2, maxSmallFileBytes))
  const tiers = Map.groupBy(small, (file) => `${tierOf(file)} ${file.partitionId}`)
  const merges = [...tiers.values()]
    .filter((tier) => tier.length >= filesPerTier)
    .map((tier) => withinBudget(tier, (file) => file.bytes, filesPerTier))
  const merged = new Set(merges.flat())
  const sparse = files.filter((file) => !merged.has(file) && 2 * file.deletedRows >= file.rows)
  const bytesOf = (group: File[]) => group.reduce((sum, file) => sum + file.bytes, 0)
  return withinBudget([...merges, ...sparse.map((file) => [file])], bytesOf, 1)
}

function withinBudget<Item>(items: Item[], bytesOf: (item: Item) => number, minCount: number) {
  let bytes = 0
  return items.filter((item, index) => {
    bytes += bytesOf(item)
    return index < minCount || bytes <= maxBytesPerCommit
  })
}
