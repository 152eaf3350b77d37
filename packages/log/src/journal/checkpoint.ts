/**
 * The checkpoint of a log directory: where to read its journal from, and up to where the segments of each log are on the disk. Ends with a
 * CRC-32C.
 */
import { ByteReader, ByteWriter, crc32c, DecodeError } from '@naru/base'
import type { RoundPlace } from './journal-round.ts'

export const checkpointName = 'naru-checkpoint'
/** Without earlier runs it has the second format, which older brokers read too. The first one knew nothing of compaction. */
const magics = { withoutCompaction: 0x4e434b31, plain: 0x4e434b32, withEarlierRuns: 0x4e434b33 }

export type FlushMode = 'ack' | 'async' | 'never'
const flags = { damaged: 1, beginningAnew: 2 } as const
const directoryFlags = { clean: 1, lacksLogs: 2 } as const
const flushModes: readonly FlushMode[] = ['ack', 'async', 'never']

/** An end of a log, with its segment and position. */
export interface LogEnd {
  readonly endOffset: bigint
  readonly segmentBaseOffset: bigint
  readonly position: number
}

export interface LogCheckpoint extends LogEnd {
  /** 16 bytes. */
  readonly logId: Buffer
  /** Entries of this log in rounds up to it are in flushed segments. */
  readonly coveredLsn: bigint
  readonly logStartOffset: bigint
  /** As in {@link Log}. */
  readonly cleanOffset: bigint
  readonly compactedOffset: bigint
  readonly flushMode: FlushMode
  /** Acknowledged data may have been lost. Kept until that is reported. */
  readonly isDamaged: boolean
  /** The log is beginning anew: it has two entries, and only one of their ids is on the disk. */
  readonly isBeginningAnew?: boolean
}

/** Rounds of a process that has ended. */
export interface EndedRun {
  readonly runId: Buffer
  /** The first one that is needed. */
  readonly first: RoundPlace
  /** The LSN after its last one, with which the next run begins. */
  readonly endLsn: bigint
}

/** The rounds that a start has to read. */
export interface NeededRounds {
  /** The oldest first. */
  readonly earlier: readonly EndedRun[]
  readonly runId: Buffer
  readonly first: RoundPlace
  readonly durableLsn: bigint
}

export interface DirectoryCheckpoint extends NeededRounds {
  readonly isClean: boolean
  /** Logs are missing. Kept until that is reported. */
  readonly lacksLogs: boolean
  readonly logs: readonly LogCheckpoint[]
}

export function encodeCheckpoint(checkpoint: DirectoryCheckpoint): Buffer {
  const { earlier } = checkpoint
  const writer = new ByteWriter(96 + earlier.length * 44 + checkpoint.logs.length * 76)
  writer.uint32(earlier.length > 0 ? magics.withEarlierRuns : magics.plain)
  writer.bytes(checkpoint.runId)
  writePlace(writer, checkpoint.first)
  writer.int64(checkpoint.durableLsn)
  writer.int8(
    (checkpoint.isClean ? directoryFlags.clean : 0) |
      (checkpoint.lacksLogs ? directoryFlags.lacksLogs : 0),
  )
  if (earlier.length > 0) writer.int32(earlier.length)
  for (const run of earlier) {
    writer.bytes(run.runId)
    writePlace(writer, run.first)
    writer.int64(run.endLsn)
  }
  writer.int32(checkpoint.logs.length)
  for (const log of checkpoint.logs) {
    writer.bytes(log.logId)
    writer.int64(log.endOffset)
    writer.int64(log.segmentBaseOffset)
    writer.int32(log.position)
    writer.int64(log.coveredLsn)
    writer.int64(log.logStartOffset)
    writer.int64(log.cleanOffset)
    writer.int64(log.compactedOffset)
    writer.int8(flushModes.indexOf(log.flushMode))
    writer.int8(
      (log.isDamaged ? flags.damaged : 0) | (log.isBeginningAnew ? flags.beginningAnew : 0),
    )
  }
  writer.uint32(crc32c(writer.finish()))
  return Buffer.from(writer.finish())
}

function writePlace(writer: ByteWriter, { lsn, fileNumber, position }: RoundPlace): void {
  writer.int64(lsn)
  writer.int32(fileNumber)
  writer.int64(BigInt(position))
}

/** Whether the checkpoint is intact, but in a format that this version does not know. */
export function isNewerCheckpoint(bytes: Buffer): boolean {
  const magic = verifiedBody(bytes)?.readUInt32BE()
  return magic !== undefined && !Object.values(magics).includes(magic)
}

function verifiedBody(bytes: Buffer): Buffer | undefined {
  if (bytes.length < 8) return undefined
  const body = bytes.subarray(0, bytes.length - 4)
  return crc32c(body) === bytes.readUInt32BE(body.length) ? body : undefined
}

/** Undefined for damaged bytes. */
export function decodeCheckpoint(bytes: Buffer): DirectoryCheckpoint | undefined {
  const body = verifiedBody(bytes)
  if (body === undefined) return undefined
  try {
    return readCheckpoint(new ByteReader(body))
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

function readCheckpoint(reader: ByteReader): DirectoryCheckpoint | undefined {
  const magic = reader.uint32()
  if (!Object.values(magics).includes(magic)) return undefined
  const runId = Buffer.from(reader.bytes(16))
  const first = readPlace(reader)
  const durableLsn = reader.int64()
  const found = reader.int8()
  const earlier: EndedRun[] = []
  for (let left = magic === magics.withEarlierRuns ? reader.int32() : 0; left > 0; left--) {
    const endedId = Buffer.from(reader.bytes(16))
    earlier.push({ runId: endedId, first: readPlace(reader), endLsn: reader.int64() })
  }
  const logs: LogCheckpoint[] = []
  for (let left = reader.int32(); left > 0; left--) {
    logs.push(readLog(reader, magic !== magics.withoutCompaction))
  }
  const isClean = (found & directoryFlags.clean) !== 0
  const lacksLogs = (found & directoryFlags.lacksLogs) !== 0
  return { earlier, runId, first, durableLsn, isClean, lacksLogs, logs }
}

function readPlace(reader: ByteReader): RoundPlace {
  return { lsn: reader.int64(), fileNumber: reader.int32(), position: Number(reader.int64()) }
}

function readLog(reader: ByteReader, hasCompaction: boolean): LogCheckpoint {
  const log = {
    logId: Buffer.from(reader.bytes(16)),
    endOffset: reader.int64(),
    segmentBaseOffset: reader.int64(),
    position: reader.int32(),
    coveredLsn: reader.int64(),
    logStartOffset: reader.int64(),
    cleanOffset: hasCompaction ? reader.int64() : 0n,
    compactedOffset: hasCompaction ? reader.int64() : 0n,
    flushMode: flushModes[reader.int8()] ?? 'ack',
  }
  const found = reader.int8()
  return {
    ...log,
    isDamaged: (found & flags.damaged) !== 0,
    isBeginningAnew: (found & flags.beginningAnew) !== 0,
  }
}
