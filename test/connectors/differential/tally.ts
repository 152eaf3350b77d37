/** Counts the outcomes for each source and target, and the features that a run has covered. */
import type { Incident } from './incidents/incident.ts'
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

const noOutcomes = () => new Map(['scenarios', 'equal', 'stopped', 'failed'].map((it) => [it, 0]))

export class Tally {
  readonly #pairs = new Map<string, Map<string, number>>()
  readonly #incidents = new Map<string, Map<string, number>>()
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

  addIncidents(incidents: readonly Incident[]): void {
    for (const { kind, database, choices, outcome, failure } of incidents) {
      const outcomes = this.#incidents.getOrInsertComputed(`${kind} in ${database}`, noOutcomes)
      count(outcomes, 'scenarios')
      count(outcomes, failure === undefined ? outcome : 'failed')
      for (const feature of choices.features) count(this.#features, feature)
    }
  }

  scenarios(source: string, target: string): number {
    return this.#outcomesOf(source, target).get('scenarios') ?? 0
  }

  get hasPassed(): boolean {
    if (this.#incidents.values().some((outcomes) => outcomes.get('failed') !== 0)) return false
    return [...this.#pairs.values()].every((outcomes) => {
      const { scenarios = 0, stopped = 0, failed } = Object.fromEntries(outcomes)
      return failed === 0 && stopped <= Math.max(scenarios, minSample) * maxStopped
    })
  }

  /** A line for each source and target, and for each kind of incident. */
  get outcomes(): string {
    return [...this.#pairs, ...this.#incidents]
      .map(([pair, outcomes]) => `${pair}: ${list(outcomes)}`)
      .join('\n')
  }

  toString(): string {
    return [
      `Scenarios by feature: ${list(new Map([...this.#features].sort()))}`,
      `Stops by reason: ${list(this.#reasons) || 'none'}`,
      this.outcomes,
    ].join('\n')
  }

  #outcomesOf(source: string, target: string): Map<string, number> {
    return this.#pairs.getOrInsertComputed(`${source} to ${target}`, noOutcomes)
  }
}
