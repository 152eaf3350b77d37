/**
 * `naru storage repair`, on the leader of a partition: replaces missing and corrupt objects in the
 * store with what can still be read from them or from the local log. The other offsets are given
 * up, but only if the request names them. One write of the manifest commits the repair.
 */
import type { Logger } from '@naru/base'
import { type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { type Manifest, replaceExtents } from '@naru/remote-log'
import { mergeRanges, type OffsetRange } from '../status/damage.ts'
import { type Piece, type PlanOptions, planRepair } from './repair-plan.ts'
import { RepairWriter, type RepairWriterOptions } from './repair-writer.ts'

export interface RepairRequest {
  /** The offsets that may be given up. */
  readonly skip: readonly OffsetRange[]
  /** Writes no object, and ignores `skip`. */
  readonly validateOnly: boolean
}

export interface Repair {
  /** The number of missing and corrupt objects. */
  readonly objectCount: number
  /** Uploaded again from the leader's log. */
  readonly reuploaded: OffsetRange[]
  /** Given up. */
  readonly skipped: OffsetRange[]
}

export interface RepairOptions extends PlanOptions, RepairWriterOptions {
  readonly logger: Logger
  /** Writes the successor of `manifest`, which no longer needs the `lost` objects. */
  readonly commit: (repaired: Manifest, lost: readonly string[]) => Promise<void>
}

/**
 * The caller must not write the manifest meanwhile, which would turn the repair's uploads into
 * garbage (leader/garbage.ts). Rejects with a TieringError.
 */
export async function repairRemoteLog(
  options: RepairOptions,
  { skip, validateOnly }: RepairRequest,
): Promise<Result<Repair>> {
  const { lost, runs } = await planRepair(options)
  if (lost.length === 0) return nothingLost
  const rangesOf = (source: Piece['source']) =>
    mergeRanges(runs.flatMap(({ pieces }) => pieces).filter((it) => it.source === source))
  const repair = {
    objectCount: lost.length,
    reuploaded: rangesOf('local'),
    skipped: rangesOf('skipped'),
  }
  if (validateOnly) return repair
  // Since the dry run, more objects may have been lost, or the leader may have deleted its copy.
  const rejection = validateSkipped(repair.skipped, skip)
  if (rejection !== undefined) return rejection
  const extents = await new RepairWriter(options).write(runs)
  await options.commit(replaceExtents(options.manifest, extents), lost)
  const skipped = repair.skipped.map((it) => `[${it.startOffset}, ${it.endOffset})`).join(' ')
  const log = options.replica.log.name
  options.logger.warn('remote-log-repaired', { log, objects: lost.length, skipped })
  return repair
}

const nothingLost = kafkaErrors.INVALID_REQUEST.withMessage(
  'No object is known to be missing or corrupt. To check their content, run naru storage verify --deep',
)

/** Fails unless the request has `allowed` all that a repair would give up. */
export function validateSkipped(
  skipped: readonly OffsetRange[],
  allowed: readonly OffsetRange[],
): KafkaError | undefined {
  const isAllowed = ({ startOffset, endOffset }: OffsetRange) =>
    allowed.some((it) => it.startOffset <= startOffset && endOffset <= it.endOffset)
  const range = skipped.find((it) => !isAllowed(it))
  if (range === undefined) return undefined
  return kafkaErrors.INVALID_REQUEST.withMessage(
    `Offsets ${range.startOffset} to ${range.endOffset - 1n} are lost, but the request does not give them up`,
  )
}
