/**
 * Holds transactions open in the sources and the targets, and checks the status meanwhile.
 *
 * The other tables must catch up while those transactions run, and a table that they hold up must
 * be shown as waiting. The check of a table that is shown as following uses no offsets: its copy is
 * read at once, and must not change afterwards unless its topic gets another record.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { eventually } from '../../support/eventually.ts'
import type { Copy, Pipelines, Run } from './pipelines.ts'
import type { RoundSettings } from './settings.ts'
import type { Case } from './subject.ts'

const timeoutMs = 600_000
const pollIntervalMs = 100

export class LongTransactions {
  readonly #pipelines: Pipelines
  readonly #runs: readonly Run[]
  readonly #settings: RoundSettings

  constructor(pipelines: Pipelines, runs: readonly Run[], settings: RoundSettings) {
    this.#pipelines = pipelines
    this.#runs = runs
    this.#settings = settings
  }

  /** Locks some copies, and writes a table of each source that no connector captures. */
  async begin(): Promise<void> {
    for (const { subject } of this.#runs) await subject.beginTransaction?.()
    for (const copy of this.#pipelines.copies)
      if (await copy.generated.lockCopy?.(copy.sink.name)) this.#pipelines.locked.add(copy)
  }

  /** Writes some tables in the open transaction. Their scenarios must not go on before `end`. */
  async lockTables(filter: (generated: Case) => boolean): Promise<void> {
    const { copies, locked } = this.#pipelines
    for (const generated of this.#runs.flatMap(({ cases }) => cases).filter(filter)) {
      if (!(await generated.lockTable?.())) continue
      for (const copy of copies) if (copy.generated === generated) locked.add(copy)
    }
  }

  /** Checks the status before the transactions end, and after a restart of the sinks. */
  async end(): Promise<void> {
    const pipelines = this.#pipelines
    await pipelines.settle()
    const during = await this.#readFollowing([])
    const sinks = [...(await pipelines.states()).keys()].map(({ connector }) => connector)
    await pipelines.pause('sink')
    for (const { subject } of this.#runs) await subject.endTransactions?.()
    pipelines.locked.clear()
    await pipelines.waitForSources()
    for (const copy of await pipelines.takeMoved()) during.delete(copy)
    await pipelines.resume('sink')
    // A task speaks only for its own partitions, and some have no owner while several tasks start.
    const restarted = this.#settings.tasks === 1 ? await this.#readFollowing(sinks) : new Map()
    const moved = await pipelines.settle()
    for (const copy of new Set([...during.keys(), ...restarted.keys()])) {
      if (moved.has(copy)) continue
      const final = await copy.generated.printCopy?.(copy.sink.name)
      for (const [when, reads] of Object.entries({ during, restarted })) {
        if (!reads.has(copy)) continue
        copy.checks++
        if (reads.get(copy) === final) continue
        const moment = when === 'during' ? 'during a long transaction' : 'after a restart'
        copy.failures.push(`it was shown as following ${moment}, but had not caught up`)
      }
    }
  }

  /**
   * Reads each copy as soon as it is shown as following, until none is shown as loading.
   * @param sinks The connectors that must have listed their tables by then.
   */
  async #readFollowing(sinks: readonly string[]): Promise<Map<Copy, string | undefined>> {
    const reads = new Map<Copy, string | undefined>()
    let loading: Copy[] = []
    const poll = async () => {
      const states = await this.#pipelines.states()
      const open = [...states].filter(([it]) => !reads.has(it) && it.stop === undefined)
      for (const [copy, state] of open) {
        if (state === 'WAITING') copy.hasWaited = true
        if (state === 'FOLLOWING') reads.set(copy, await copy.generated.printCopy?.(copy.sink.name))
      }
      loading = open.flatMap(([copy, state]) => (state === 'LOADING' ? copy : []))
      const listing = new Set(states.keys().map(({ connector }) => connector))
      if (loading.length === 0 && sinks.every((sink) => listing.has(sink))) return true
      await pause(pollIntervalMs)
      return undefined
    }
    const describe = () =>
      `the status of the sinks, and the end of loading of ${loading.map((it) => `${it.generated.id} in ${it.connector}`)}`
    await eventually(describe, poll, timeoutMs)
    return reads
  }
}
