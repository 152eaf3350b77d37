import type { KafkaStreams } from '@naru/streams'
import { type PersistentQuery, topicsOfKind } from '../../catalog/catalog.ts'

export interface PauseState {
  readonly isPaused: boolean
  /** Set if the paused query still writes the rows that it has read from these topics. */
  readonly drainedTopics?: readonly string[] | undefined
}

export const pauseStateOf = ({ isPaused, drain, sources }: PersistentQuery): PauseState => ({
  isPaused,
  drainedTopics: drain && [...topicsOfKind(sources, 'STREAM')],
})

/**
 * Keeps a query paused after it joins its consumer group, until this server has read the command
 * topic to its end. Suppose that a user pauses a query and starts a new one at its offsets, with
 * `START_FROM`. A server that has not yet seen the PAUSE could otherwise rejoin the group and
 * continue the old query, so that both would process the same rows.
 */
export class PauseGate {
  readonly #streams: KafkaStreams
  #pause: PauseState
  /** Identifies the last attempt to join, until the server has caught up after it. */
  #join: object | undefined = {}

  constructor(streams: KafkaStreams, pause: PauseState) {
    this.#streams = streams
    this.#pause = pause
    streams.on('state', () => {
      if (!this.#isMember) this.#join = {}
      this.#apply()
    })
    this.#apply()
  }

  get #isMember(): boolean {
    return this.#streams.state === 'running' || this.#streams.state === 'restoring'
  }

  setPaused(pause: PauseState): void {
    this.#pause = pause
    this.#apply()
  }

  /** If the server must catch up now, returns the function to call when it has. */
  beginCatchUp(): (() => void) | undefined {
    const join = this.#join
    if (join === undefined || !this.#isMember) return undefined
    return () => {
      if (this.#join === join) this.#join = undefined
      this.#apply()
    }
  }

  #apply(): void {
    const { isPaused, drainedTopics } = this.#pause
    if (this.#join !== undefined) this.#streams.pause()
    else if (drainedTopics !== undefined) this.#streams.drain(drainedTopics)
    else if (isPaused) this.#streams.pause()
    else this.#streams.resume()
  }
}
