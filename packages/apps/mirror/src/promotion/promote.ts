/**
 * Runs a promotion. It checks that the copies are complete, gives the groups the source's offsets,
 * and makes the topics writable. See docs/internals/MIRRORING.md#promotion.
 */
import { assert } from '@naru/base'
import { HttpError } from '@naru/service-kit'
import { messageOf } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { revocationWarnings } from '../sync/revocations.ts'
import { checkPromotion } from './check.ts'
import { setGroupOffsets } from './group-offsets.ts'
import { makeWritable, recordEnds } from './make-writable.ts'
import type { Promotion, PromotionControl, PromotionRequest } from './protocol.ts'

/**
 * Can be repeated after any failure.
 *
 * @throws HttpError with a status below 500 if this call has promoted no topic, and with 503 if it
 * may have promoted some.
 */
export async function promote(
  mirror: Mirror,
  request: PromotionRequest,
  control: PromotionControl,
): Promise<Promotion> {
  const { name, mode } = mirror.definition
  if (mode === 'prefixed')
    throw new HttpError(409, `Mirror ${name} is prefixed, so its topics are already writable`)
  const { plan, result } = await prepare(mirror, request, control).catch((cause: unknown) => {
    if (cause instanceof HttpError) throw cause
    const message = control.signal.aborted ? 'The promotion was cancelled' : messageOf(cause)
    throw new HttpError(409, message, { cause })
  })
  if (request.dryRun) return result
  // The signal is ignored from here on: stopping would leave topics neither copied nor writable.
  control.onStep('promoting')
  await makeWritable(mirror, plan).catch((cause: unknown) => {
    throw new HttpError(503, messageOf(cause), { cause })
  })
  return result
}

/** The steps after which the mirror can still continue to copy. */
async function prepare(mirror: Mirror, request: PromotionRequest, control: PromotionControl) {
  const { signal } = control
  signal.throwIfAborted()
  const plan = await checkPromotion(mirror, request, control)
  assert(
    request.force || plan.obstacles.length === 0 || plan.sourceEnds.size === 0,
    'Only a forced promotion may end the copying despite an obstacle',
  )
  const revocations = await revocationWarnings(mirror)
  let failures = new Map<string, string>()
  if (!request.dryRun) {
    control.onStep('preparing')
    await recordEnds(mirror, plan, signal)
    signal.throwIfAborted()
    failures = await setGroupOffsets(mirror, plan)
    if (failures.size > 0 && !request.force) throw new Error([...failures.values()].join('\n'))
    signal.throwIfAborted()
  }
  const resets = Map.groupBy(
    plan.alignments.flatMap(({ groupId, resets }) => (failures.has(groupId) ? [] : resets)),
    ({ topic }) => topic,
  )
  const topics = plan.links.map(({ topic, partitions }) => {
    return { topic, partitions, resets: resets.get(topic) ?? [] }
  })
  const warnings = [...new Set([...plan.warnings, ...revocations, ...failures.values()])]
  return { plan, result: { topics, warnings, fingerprint: plan.fingerprint } }
}
