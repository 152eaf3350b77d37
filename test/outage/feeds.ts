import { setTimeout as delay } from 'node:timers/promises'
import { expect, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { isExtended } from '../support/run-length.ts'
import type { Pipeline } from './pipelines.ts'

const writeIntervalMs = isExtended ? 100 : 500
const recoveryTimeoutMs = 120_000

/** Writes consecutive ids to a pipeline, and repeats a write that fails, as a user would. */
export class Feed {
  readonly pipeline: Pipeline
  written = 0
  #failure: unknown

  constructor(pipeline: Pipeline) {
    this.pipeline = pipeline
  }

  /** Once `signal` aborts, resolves after the next write that begins and succeeds. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) await this.#write()
    await this.writeNext()
  }

  async writeNext(): Promise<void> {
    const describe = () => `${this.pipeline.name} accepts a write; last error: ${this.#failure}`
    await eventually(describe, () => this.#write(), recoveryTimeoutMs)
  }

  /** Resolves when all that was written has arrived, and the service is healthy. */
  async verify(): Promise<void> {
    const { name, isExact, read, checkHealth } = this.pipeline
    const expected = Array.from({ length: this.written }, (_, index) => index + 1)
    const check = async () => {
      const ids = await read()
      const arrived = isExact ? ids : [...new Set(ids)].sort((a, b) => a - b)
      expect(arrived.join(), `${name} delivered ${ids}`).toBe(expected.join())
      await checkHealth?.()
    }
    await vi.waitFor(check, { timeout: recoveryTimeoutMs, interval: 1_000 })
  }

  async #write(): Promise<true | undefined> {
    await delay(writeIntervalMs)
    try {
      await this.pipeline.write(this.written + 1)
      this.written++
      return true
    } catch (error) {
      this.#failure = error
      return undefined
    }
  }
}

/** Waits for all, so that a failure names every service that is affected. */
export async function forAllFeeds(
  feeds: readonly Feed[],
  action: (feed: Feed) => Promise<void>,
): Promise<void> {
  const failures = await Promise.all(
    feeds.map((feed) =>
      action(feed).then(
        () => [],
        (error) => [`${feed.pipeline.name}: ${error}`],
      ),
    ),
  )
  expect(failures.flat()).toEqual([])
}
