/**
 * The broker's part in *promoting* a mirror topic, which makes the copy of another cluster's topic
 * writable. Each partition first gets markers that abort the source's open transactions and clear
 * its producer state. A local producer with the same id as one of the source could otherwise have
 * its writes dropped as duplicates. See docs/internals/MIRRORING.md.
 */
import type { Clock } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { MarkerChannel } from '@naru/coordinators'
import { type ConfigChange, mirrorStateOf, validateMirrorState } from '@naru/metadata'
import { type KafkaError, kafkaErrors, mirrorStateConfig } from '@naru/model'
import { producerResetMarker } from '@naru/records'

export interface PromotionPorts {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'isCurrent'>
  readonly markers: Pick<MarkerChannel, 'write'>
  readonly clock: Clock
}

/** Below the default request timeout of clients. */
const timeoutMs = 20_000
const readOnlyStates = ['mirroring', 'promoting', 'demoting']

/**
 * If `changes` would make a mirror topic writable, first commits the promotion markers in all of
 * its partitions. The changes must not be submitted if this returns an error.
 */
export async function preparePromotion(
  { metadata, markers, clock }: PromotionPorts,
  topic: string,
  changes: readonly ConfigChange[],
): Promise<KafkaError | undefined> {
  if (!changes.some(mayAllowWrites)) return undefined
  const timedOut = (reason: string) =>
    kafkaErrors.REQUEST_TIMED_OUT.withMessage(`Cannot promote topic ${topic}: ${reason}`)
  if (!(await metadata.isCurrent())) return timedOut('the controller is unavailable')
  const { image } = metadata
  // The change is validated here, because the state may be `promoting` by the time that the
  // controller decides. It would then accept the change although no markers were written.
  if (mirrorStateOf(image, topic) !== 'promoting')
    return validateMirrorState(image, topic, { name: mirrorStateConfig, value: null })
  const partitions = image.topics
    .get(topic)
    ?.partitions.map((_, partition) => ({ topic, partition }))
  const deadline = new AbortController()
  const timer = clock.setTimer(timeoutMs, () => deadline.abort())
  const marker = { ...producerResetMarker, transactionVersion: 0 }
  await markers.write(marker, partitions ?? [], deadline.signal)
  timer.cancel()
  return deadline.signal.aborted ? timedOut('a partition is not accepting writes') : undefined
}

function mayAllowWrites({ name, operation, value }: ConfigChange): boolean {
  const isReadOnly = operation === 'set' && readOnlyStates.includes(value?.trim() ?? '')
  return name === mirrorStateConfig && !isReadOnly
}
