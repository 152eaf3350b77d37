/** How a member processes a record, and how it encodes the outcomes. */
import type { SeededRandom } from '@naru/fakes'
import type { DeliveryOracle } from './delivery-oracle.ts'
import type { Acknowledgement, Delivery } from './observations.ts'
import type { ShareContext } from './share-context.ts'

export const acknowledgeCodes = { accept: 1, release: 2, postpone: 2, reject: 3, renew: 4 } as const
const renewalsPerLock = 3

export interface Task {
  readonly oracle: DeliveryOracle
  readonly delivery: Delivery
  outcome: Acknowledgement
  /** When the outcome is sent. */
  dueMs: number
  /** When a worker renews the lock. */
  renewAtMs: number
  /** Whether the outcome has been sent, and awaits a repetition. */
  isAcknowledged?: boolean
}

/** A task's outcome or renewal, in a request. */
export interface Sent {
  readonly task: Task
  readonly acknowledgement: Acknowledgement
}

export function giveBack(): Acknowledgement {
  return { type: 'postpone', retryAtMs: 0 }
}

export function renewalTime({ options }: ShareContext, { lockedMs }: Delivery): number {
  return lockedMs + options.lockDurationMs / renewalsPerLock
}

/** Decides how the processing of a record ends, and when. */
export function startTask(
  context: ShareContext,
  random: SeededRandom,
  { oracle, delivery }: Pick<Task, 'oracle' | 'delivery'>,
): Task {
  const { cluster, options, isDraining } = context
  const { value } = delivery.job.record
  const isWorker = delivery.fetch.worker !== undefined
  // The records of a burst mostly finish together, which keeps their requests few.
  const isBulk = value?.includes('bulk') === true
  const error = isWorker ? `error-${random.uint32()}` : undefined
  let outcome: Acknowledgement = { type: 'accept' }
  let durationMs = isBulk || isDraining ? 0 : random.below(random.pick([2, 20, 100]))
  let renewAtMs = isWorker ? renewalTime(context, delivery) : Number.POSITIVE_INFINITY
  if (value?.includes('poison')) outcome = { type: 'release', error }
  else if (!isDraining && random.chance(options.failureChance / (isBulk ? 5 : 1))) {
    const last = isWorker ? 'postpone' : 'renew'
    const type = random.pick(['accept', 'release', 'release', 'reject', last, last] as const)
    // A stall, which may outlast the lock.
    if (random.chance(0.4)) durationMs = random.below(Math.min(2 * options.lockDurationMs, 1_000))
    if (random.chance(0.1)) renewAtMs = Number.POSITIVE_INFINITY
    const maxDelayMs = options.cleanup === 'expiry' ? 2_500 : 700
    const retryAtMs = cluster.clock.now() + durationMs + random.below(maxDelayMs)
    if (type === 'postpone') outcome = random.chance(0.4) ? giveBack() : { type, retryAtMs }
    else if (type !== 'accept') outcome = { type, error }
  } else if (isWorker && !isDraining && random.chance(isBulk ? 0.02 : 0.25))
    durationMs = 300 + random.below(1_200)
  return { oracle, delivery, outcome, dueMs: cluster.clock.monotonic() + durationMs, renewAtMs }
}

/** Adjacent offsets without details share a batch, with one type for each. */
export function acknowledgementBatchesOf(sent: readonly Sent[]) {
  const batches: {
    firstOffset: bigint
    lastOffset: bigint
    acknowledgeTypes: number[]
    details?: { retryAtMs: bigint; error: string | null } | undefined
  }[] = []
  const offsetOf = ({ task }: Sent) => task.delivery.job.record.offset
  for (const entry of sent.toSorted((a, b) => Number(offsetOf(a) - offsetOf(b)))) {
    const offset = offsetOf(entry)
    const { type, retryAtMs = -1, error = null } = entry.acknowledgement
    const code = acknowledgeCodes[type]
    const hasDetails = retryAtMs >= 0 || error !== null
    const details = hasDetails ? { retryAtMs: BigInt(Math.ceil(retryAtMs)), error } : undefined
    const last = batches.at(-1)
    if (last?.lastOffset === offset - 1n && !last.details && !details) {
      last.lastOffset = offset
      last.acknowledgeTypes.push(code)
    } else
      batches.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [code], details })
  }
  return batches
}

/** Appends a batch for which the broker must refuse them all. */
export function withInvalidBatch(
  batches: ReturnType<typeof acknowledgementBatchesOf>,
  random: SeededRandom,
) {
  const last = batches.at(-1)
  if (last === undefined) return batches
  const next = last.lastOffset + 1n
  const invalid = random.pick([
    last,
    { firstOffset: next, lastOffset: next, acknowledgeTypes: [9] },
    { firstOffset: next, lastOffset: next + 2n, acknowledgeTypes: [1, 1] },
    { firstOffset: next, lastOffset: next + 1_000_000n, acknowledgeTypes: [1] },
  ])
  return [...batches, invalid]
}
