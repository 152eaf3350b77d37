import { type Log, LogDirectoryError } from '@naru/log'
import { fingerprintOf, type Manifest, noFingerprint } from '@naru/remote-log'

/**
 * Rule T6: compares the last batch of `manifest` with the local one. Leader epochs cannot tell two
 * histories apart once restored disks have made the cluster reuse them. `unknown` means that the
 * local batch has been compacted or damaged.
 */
export async function compareLastBatch(
  log: Log,
  { endOffset, lastFingerprint }: Manifest,
): Promise<'same' | 'different' | 'unknown'> {
  if (lastFingerprint === noFingerprint || log.logStartOffset >= endOffset) return 'same'
  const upTo = log.confirmedOffset
  if (upTo < endOffset) return 'different'
  try {
    const batch = await log.read({ offset: endOffset - 1n, upTo, maxBytes: 1, minOneBatch: true })
    const local = batch.length === 0 ? noFingerprint : fingerprintOf(batch)
    if (local === noFingerprint) return 'unknown'
    return local === lastFingerprint ? 'same' : 'different'
  } catch (error) {
    if (error instanceof LogDirectoryError && error.code === 'LOG_CORRUPT') return 'unknown'
    throw error
  }
}
