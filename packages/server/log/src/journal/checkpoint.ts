/**
 * The checkpoint file of a log directory: the journal replay position and the recovery point of
 * each log. Nothing else records these, so the file holds two copies, each ending in a CRC-32C:
 *
 *     copy | one page of zeros | copy | CRC-32C of all that
 *
 * One rename replaces both, so no crash, restore or rollback can leave a stale copy, as it could in
 * a second file. Older versions verify the last CRC, read the first copy, and write only one.
 */
import { ByteReader, ByteWriter, copyBytes, crc32c, DecodeError } from '@naru/base'
import { pageBytes, type RoundLocation } from './journal-round.ts'

export const checkpointName = 'naru-checkpoint'
/** A checkpoint without previous runs omits their count. */
const magics = { plain: 0x4e434b32, withPreviousRuns: 0x4e434b33 }
const logEntryBytes = 70
const crcBytes = 4

export type FlushMode = 'ack' | 'async' | 'never'
const flags = { corrupt: 1, resetting: 2 } as const
const directoryFlags = { clean: 1, hasMissingLogs: 2 } as const
const flushModes: readonly FlushMode[] = ['ack', 'async', 'never']

/** A log end offset with its physical location. */
export interface LogEnd {
  readonly endOffset: bigint
  readonly segmentBaseOffset: bigint
  readonly position: number
}

export interface LogCheckpoint extends LogEnd {
  /** 16 bytes. */
  readonly logId: Buffer
  /** The log's journal entries up to this LSN are in flushed segments. */
  readonly coveredLsn: bigint
  readonly logStartOffset: bigint
  /** See {@link Log}. */
  readonly cleanOffset: bigint
  readonly compactedOffset: bigint
  readonly flushMode: FlushMode
  /** Acknowledged data may have been lost. Stays set until the loss is reported. */
  readonly isCorrupt: boolean
  /**
   * A reset is in progress: the log has an entry for its old and its new id, and only one of the
   * ids is on disk.
   */
  readonly isResetting?: boolean
}

/** The journal writes (rounds) of a previous run of the broker process. LSNs number them. */
export interface PreviousRun {
  readonly runId: Buffer
  /** The first round to replay. */
  readonly first: RoundLocation
  /** Exclusive; the first LSN of the next run. */
  readonly endLsn: bigint
}

/** The rounds that recovery must replay. */
export interface ReplayRange {
  /** Oldest first. */
  readonly previousRuns: readonly PreviousRun[]
  readonly runId: Buffer
  readonly first: RoundLocation
  readonly durableLsn: bigint
}

export interface CheckpointHeader extends ReplayRange {
  readonly isClean: boolean
  /** Stays set until the missing logs are reported. */
  readonly hasMissingLogs: boolean
}

export interface DirectoryCheckpoint extends CheckpointHeader {
  readonly logs: readonly LogCheckpoint[]
}

export function encodeCheckpoint(checkpoint: DirectoryCheckpoint): Buffer {
  const encoder = new CheckpointEncoder(checkpoint.logs.length)
  for (const log of checkpoint.logs) encoder.add(log)
  return encoder.finish(checkpoint)
}

/** Encodes a checkpoint one log at a time, and its header last. */
export class CheckpointEncoder {
  readonly #logs: ByteWriter
  #logCount = 0

  constructor(expectedLogCount: number) {
    this.#logs = new ByteWriter(expectedLogCount * logEntryBytes)
  }

  add(log: LogCheckpoint): void {
    writeLog(this.#logs, log)
    this.#logCount++
  }

  finish(header: CheckpointHeader): Buffer {
    const logs = this.#logs.finish()
    const writer = new ByteWriter(96 + header.previousRuns.length * 44 + logs.length)
    writeHeader(writer, header)
    writer.int32(this.#logCount)
    writer.bytes(logs)
    writer.uint32(crc32c(writer.finish()))
    const copy = writer.finish()
    const file = Buffer.concat([copy, Buffer.alloc(pageBytes), copy, Buffer.alloc(crcBytes)])
    file.writeUInt32BE(crc32c(file.subarray(0, -crcBytes)), file.length - crcBytes)
    return file
  }
}

function writeHeader(writer: ByteWriter, header: CheckpointHeader): void {
  const { previousRuns } = header
  writer.uint32(previousRuns.length > 0 ? magics.withPreviousRuns : magics.plain)
  writer.bytes(header.runId)
  writeLocation(writer, header.first)
  writer.int64(header.durableLsn)
  writer.int8(
    (header.isClean ? directoryFlags.clean : 0) |
      (header.hasMissingLogs ? directoryFlags.hasMissingLogs : 0),
  )
  if (previousRuns.length > 0) writer.int32(previousRuns.length)
  for (const run of previousRuns) {
    writer.bytes(run.runId)
    writeLocation(writer, run.first)
    writer.int64(run.endLsn)
  }
}

function writeLog(writer: ByteWriter, log: LogCheckpoint): void {
  writer.bytes(log.logId)
  writer.int64(log.endOffset)
  writer.int64(log.segmentBaseOffset)
  writer.int32(log.position)
  writer.int64(log.coveredLsn)
  writer.int64(log.logStartOffset)
  writer.int64(log.cleanOffset)
  writer.int64(log.compactedOffset)
  writer.int8(flushModes.indexOf(log.flushMode))
  writer.int8((log.isCorrupt ? flags.corrupt : 0) | (log.isResetting ? flags.resetting : 0))
}

function writeLocation(writer: ByteWriter, { lsn, fileNumber, position }: RoundLocation): void {
  writer.int64(lsn)
  writer.int32(fileNumber)
  writer.int64(BigInt(position))
}

/** Undefined unless the checkpoint is intact, but in a format that this version cannot read. */
export function unsupportedCheckpointFormat(bytes: Buffer): 'earlier' | 'newer' | undefined {
  const magic = verifiedBody(bytes)?.readUInt32BE()
  if (magic === undefined || Object.values(magics).includes(magic)) return undefined
  return magic < magics.plain ? 'earlier' : 'newer'
}

function verifiedBody(bytes: Buffer): Buffer | undefined {
  if (bytes.length < 8) return undefined
  const body = bytes.subarray(0, bytes.length - crcBytes)
  return crc32c(body) === bytes.readUInt32BE(body.length) ? body : undefined
}

/** Whether any byte of the file is wrong. One of its copies may still be intact. */
export function isCheckpointDamaged(bytes: Buffer): boolean {
  return verifiedBody(bytes) === undefined
}

/** Returns undefined if no copy is intact. */
export function decodeCheckpoint(bytes: Buffer): DirectoryCheckpoint | undefined {
  const first = decodeCopy(bytes)
  const second = decodeCopy(bytes.subarray((bytes.length - crcBytes + pageBytes) >> 1))
  // Two intact copies can differ if the disk has dropped a write, and exposes a block of an earlier
  // checkpoint. Neither is trusted then.
  if (first !== undefined && second !== undefined && first.crc !== second.crc) return undefined
  return (first ?? second)?.checkpoint
}

function decodeCopy(bytes: Buffer): { checkpoint: DirectoryCheckpoint; crc: number } | undefined {
  try {
    const reader = new ByteReader(bytes)
    const checkpoint = readCheckpoint(reader)
    const crc = crc32c(bytes.subarray(0, bytes.length - reader.remaining))
    return checkpoint !== undefined && crc === reader.uint32() ? { checkpoint, crc } : undefined
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

function readCheckpoint(reader: ByteReader): DirectoryCheckpoint | undefined {
  const magic = reader.uint32()
  if (!Object.values(magics).includes(magic)) return undefined
  const runId = copyBytes(reader.bytes(16))
  const first = readLocation(reader)
  const durableLsn = reader.int64()
  const flagBits = reader.int8()
  const previousRuns: PreviousRun[] = []
  for (
    let remaining = magic === magics.withPreviousRuns ? reader.int32() : 0;
    remaining > 0;
    remaining--
  ) {
    const previousRunId = copyBytes(reader.bytes(16))
    previousRuns.push({ runId: previousRunId, first: readLocation(reader), endLsn: reader.int64() })
  }
  const logs: LogCheckpoint[] = []
  for (let remaining = reader.int32(); remaining > 0; remaining--) logs.push(readLog(reader))
  const isClean = (flagBits & directoryFlags.clean) !== 0
  const hasMissingLogs = (flagBits & directoryFlags.hasMissingLogs) !== 0
  return { previousRuns, runId, first, durableLsn, isClean, hasMissingLogs, logs }
}

function readLocation(reader: ByteReader): RoundLocation {
  return { lsn: reader.int64(), fileNumber: reader.int32(), position: Number(reader.int64()) }
}

function readLog(reader: ByteReader): LogCheckpoint {
  const log = {
    logId: copyBytes(reader.bytes(16)),
    endOffset: reader.int64(),
    segmentBaseOffset: reader.int64(),
    position: reader.int32(),
    coveredLsn: reader.int64(),
    logStartOffset: reader.int64(),
    cleanOffset: reader.int64(),
    compactedOffset: reader.int64(),
    flushMode: flushModes[reader.int8()] ?? 'ack',
  }
  const flagBits = reader.int8()
  return {
    ...log,
    isCorrupt: (flagBits & flags.corrupt) !== 0,
    isResetting: (flagBits & flags.resetting) !== 0,
  }
}
