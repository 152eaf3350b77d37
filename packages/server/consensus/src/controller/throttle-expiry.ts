/**
 * Deletes the reassignment throttle once it is unused, so that it cannot outlive the client that
 * set it and slow down later reassignments.
 */
import type { Clock, Timer } from '@naru/base'
import {
  type Command,
  configKey,
  hasReassignments,
  type MetadataImage,
  type MetadataRecord,
} from '@naru/metadata'
import { reassignmentThrottleKey as name, resourceTypes } from '@naru/model'
import { ConsensusError } from '../errors.ts'

/** Also the time that a client has between setting the throttle and starting its reassignments. */
const checkIntervalMs = 10_000

export interface ThrottleExpiryOptions {
  readonly clock: Clock
  readonly image: MetadataImage
  readonly submit: (command: Command) => Promise<unknown>
}

export class ThrottleExpiry {
  readonly #options: ThrottleExpiryOptions
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: ThrottleExpiryOptions) {
    this.#options = options
    this.#schedule()
  }

  onMetadataApplied(records: readonly MetadataRecord[]): void {
    if (records.some((record) => record.type === 'config' && record.name === name)) this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #schedule(): void {
    const { clock, image } = this.#options
    this.#timer?.cancel()
    const isSet = image.configs.get(configKey(resourceTypes.broker, ''))?.has(name) === true
    if (!isSet || this.#isStopped) return
    this.#timer = clock.setTimer(checkIntervalMs, () => {
      this.#schedule()
      if (!hasReassignments(image)) this.#delete()
    })
  }

  #delete(): void {
    const changes = [{ name, operation: 'delete', value: null }] as const
    const command = { type: 'alterBrokerConfig', broker: '', changes, validateOnly: false } as const
    // A ConsensusError means that leadership was lost. The next controller retries.
    this.#options.submit(command).catch((error: unknown) => {
      if (!(error instanceof ConsensusError)) throw error
    })
  }
}
