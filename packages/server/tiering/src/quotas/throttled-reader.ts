import { isError } from '@naru/model'
import { RemoteLogReader, type RemoteLogReaderOptions } from '../reads/remote-log-reader.ts'
import type { RemoteQuota } from './remote-quota.ts'

export interface ThrottledReaderOptions extends RemoteLogReaderOptions {
  readonly fetchQuota?: RemoteQuota | undefined
}

/**
 * As in Kafka, a fetch gets no remote records while the quota is exceeded. Delaying the downloads
 * instead would run into their timeout, and look like an outage.
 */
export class ThrottledReader extends RemoteLogReader {
  readonly #quota: RemoteQuota | undefined
  readonly #retry = () => this.wake()
  /**
   * Charged for a fetch that was admitted, and waits for its download. Without that, readers of
   * cached blocks would take its turn each time.
   */
  #reservedBytes: number | undefined

  constructor(options: ThrottledReaderOptions) {
    super(options)
    this.#quota = options.fetchQuota
  }

  override poll(...args: Parameters<RemoteLogReader['poll']>): ReturnType<RemoteLogReader['poll']> {
    const quota = this.#quota
    const reservedBytes = this.#reservedBytes
    if (reservedBytes === undefined && quota?.admit(this.#retry) === false) return undefined
    const result = super.poll(...args)
    const maxBytes = Math.min(args[0].maxBytes, quota?.maxReservationBytes ?? 0)
    this.#reservedBytes = result === undefined ? (reservedBytes ?? maxBytes) : undefined
    const fetchedBytes = result === undefined || isError(result) ? 0 : result.records.length
    quota?.spend(fetchedBytes + (this.#reservedBytes ?? 0) - (reservedBytes ?? 0))
    return result
  }
}
