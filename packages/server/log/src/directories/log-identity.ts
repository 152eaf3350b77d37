/**
 * The identity of a log: its `partition.metadata` file, with Kafka's two fields plus Naru's.
 *
 * All logs of a disk share a write-ahead journal, and a checkpoint file that lists their ends. Both
 * refer to a log by its random log id, so that recovery cannot confuse it with an earlier log of
 * the same name. The file is checksummed, because a corrupt id would make recovery empty the log.
 */
import { verifiedText, withChecksum } from '../checksummed-text.ts'
import type { DirectoryCheckpoint, FlushMode } from '../journal/checkpoint.ts'

export interface LogIdentity {
  /** 22 characters of base64url. */
  readonly topicId: string
  /** 32 hexadecimal digits. */
  readonly logId: string
  readonly firstOffset: bigint
  readonly flushMode: FlushMode
  /**
   * The name of the log, such as `orders-3`. A directory that is not named after it is a copy, and
   * is ignored. Absent in logs that early versions have created.
   */
  readonly name?: string | undefined
  /**
   * The random id of the broker startup in which the log was created, in hex. After a crash, a log
   * that the checkpoint does not list is either new or was copied in by an operator. It is new if
   * the checkpoint has the same run id. Otherwise recovery must scan it to find its end.
   */
  readonly runId?: string | undefined
  /** The id of the log in another log directory of which this one began as a copy, in hex. */
  readonly movedFrom?: string | undefined
}

/** Whether the log was created by the process that wrote this checkpoint and later crashed. */
export function isFromCrashedRun(
  { runId }: LogIdentity,
  checkpoint: DirectoryCheckpoint | undefined,
): boolean {
  return checkpoint?.isClean === false && checkpoint.runId.toString('hex') === runId
}

export function encodeIdentity(identity: LogIdentity): Buffer {
  const fields =
    `version: 0\ntopic_id: ${identity.topicId}\nnaru_log_id: ${identity.logId}\n` +
    `naru_first_offset: ${identity.firstOffset}\nnaru_flush: ${identity.flushMode}\n` +
    (identity.name === undefined ? '' : `naru_name: ${identity.name}\n`) +
    (identity.runId === undefined ? '' : `naru_run_id: ${identity.runId}\n`) +
    (identity.movedFrom === undefined ? '' : `naru_moved_from: ${identity.movedFrom}\n`)
  return withChecksum(fields)
}

/** Returns undefined if the file is incomplete or corrupt. */
export function decodeIdentity(bytes: Buffer): LogIdentity | undefined {
  const text = bytes.toString('latin1')
  // A file without a checksum is accepted: early versions wrote none, and an upgrade adds none.
  if (/naru_crc: [^\n]*\n$/.test(text) && verifiedText(bytes) === undefined) return undefined
  const fields = new Map<string, string>()
  for (const line of text.split('\n')) {
    const colon = line.indexOf(': ')
    if (colon > 0) fields.set(line.slice(0, colon), line.slice(colon + 2))
  }
  const topicId = fields.get('topic_id')
  const logId = fields.get('naru_log_id')
  const firstOffset = fields.get('naru_first_offset')
  const flushMode = fields.get('naru_flush')
  if (topicId === undefined || logId === undefined || firstOffset === undefined) return undefined
  if (!/^[0-9a-f]{32}$/.test(logId) || !/^\d+$/.test(firstOffset)) return undefined
  if (flushMode !== 'ack' && flushMode !== 'async' && flushMode !== 'never') return undefined
  return {
    topicId,
    logId,
    firstOffset: BigInt(firstOffset),
    flushMode,
    name: fields.get('naru_name'),
    runId: fields.get('naru_run_id'),
    movedFrom: fields.get('naru_moved_from'),
  }
}
