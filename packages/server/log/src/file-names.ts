/** Kafka's file naming: the base offset padded to 20 digits, plus a suffix for the file type. */
export type SegmentSuffix = '.log' | '.index' | '.timeindex' | '.snapshot' | '.aborted'

export const leaderEpochCheckpointName = 'leader-epoch-checkpoint'
export const identityName = 'partition.metadata'
export const deletedSuffix = '.deleted'

const offsetFile =
  /^\d{20}\.(log|index|timeindex|snapshot|aborted)(\.tmp|\.cleaned|(\.\d+)?\.deleted)?$/
const stateFile = /^(partition\.metadata|leader-epoch-checkpoint)(\.tmp)?$/
export const swapFile = /^(\d{20})-(\d{20})\.swap$/

/** Whether a log creates files of this name. Nothing else in its directory may be touched. */
export function isLogFile(name: string): boolean {
  return offsetFile.test(name) || stateFile.test(name) || swapFile.test(name)
}

/** Whether a file holds state that is derived from the segments: indexes, snapshots and epochs. */
export function isDerivedFile(name: string): boolean {
  return (
    /^\d{20}\.(index|timeindex|snapshot|aborted)$/.test(name) || name === leaderEpochCheckpointName
  )
}

export function isSegmentFile(name: string): boolean {
  return offsetOfFileName(name, '.log') !== undefined
}

export function segmentFileName(offset: bigint, suffix: SegmentSuffix): string {
  return offset.toString().padStart(20, '0') + suffix
}

/** Parses the offset from a file name. Returns undefined unless the name has the given suffix. */
export function offsetOfFileName(name: string, suffix: SegmentSuffix): bigint | undefined {
  if (name.length !== 20 + suffix.length || !name.endsWith(suffix)) return undefined
  const digits = name.slice(0, 20)
  return /^\d{20}$/.test(digits) ? BigInt(digits) : undefined
}

/** Parses a log name such as `orders-3`. Returns undefined for any other format. */
export function topicPartitionOfLog(
  name: string,
): { topic: string; partition: number } | undefined {
  const match = /^([a-zA-Z0-9._-]{1,249})-(\d{1,9})$/.exec(name)
  if (match === null) return undefined
  return { topic: match[1] as string, partition: Number(match[2]) }
}
