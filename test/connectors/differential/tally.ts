/** Counts the outcomes for each source and target, and the features that a run has covered. */
import type { Copy } from './pipelines.ts'
import { featuresOf, settingsOf } from './settings.ts'
import { reasonOf } from './stops.ts'

/** The share of the scenarios of a source and a target that may stop. */
const maxStopped = 0.05
/** A share of fewer scenarios says little. */
const minSample = 200

const count = (counts: Map<string, number>, name: string, amount = 1) =>
  counts.set(name, (counts.get(name) ?? 0) + amount)

const list = (counts: ReadonlyMap<string, number>) =>
  [...counts].map(([name, amount]) => `${name} ${amount}`).join(', ')

export class Tally {
  readonly #pairs = new Map<string, Map<string, number>>()
  readonly #reasons = new Map<string, number>()
  readonly #features = new Map<string, number>()

  add(copies: readonly Copy[]): void {
    for (const { subject, sink, stop, failures, planted, checks, hasWaited } of copies) {
      const outcomes = this.#outcomesOf(subject.name, sink.target)
      const outcome = failures.length > 0 ? 'failed' : stop === undefined ? 'equal' : 'stopped'
      count(outcomes, 'scenarios')
      count(outcomes, outcome)
      count(outcomes, 'planted differences', planted)
      count(outcomes, 'seen waiting', Number(hasWaited === true))
      count(outcomes, 'checked as following', checks)
      if (outcome === 'stopped') count(this.#reasons, `"${reasonOf(stop ?? '')}"`)
    }
    for (const { seed, features } of new Set(copies.map(({ generated }) => generated)))
      for (const feature of [...features, ...featuresOf(settingsOf(seed))])
        count(this.#features, feature)
  }

  scenarios(source: string, target: string): number {
    return this.#outcomesOf(source, target).get('scenarios') ?? 0
  }

  get hasPassed(): boolean {
    return [...this.#pairs.values()].every((outcomes) => {
      const { scenarios = 0, stopped = 0, failed } = Object.fromEntries(outcomes)
      return failed === 0 && stopped <= Math.max(scenarios, minSample) * maxStopped
    })
  }

  /** A line for each source and target. */
  get outcomes(): string {
    return [...this.#pairs].map(([pair, outcomes]) => `${pair}: ${list(outcomes)}`).join('\n')
  }

  toString(): string {
    return [
      `Scenarios by feature: ${list(new Map([...this.#features].sort()))}`,
      `Stops by reason: ${list(this.#reasons) || 'none'}`,
      this.outcomes,
    ].join('\n')
  }

  #outcomesOf(source: string, target: string): Map<string, number> {
    const pair = `${source} to ${target}`
    const zeros = ['scenarios', 'equal', 'stopped', 'failed'].map((name) => [name, 0] as const)
    if (!this.#pairs.has(pair)) this.#pairs.set(pair, new Map(zeros))
    return this.#pairs.get(pair) as Map<string, number>
  }
}
