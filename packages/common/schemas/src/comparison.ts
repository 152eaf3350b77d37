/**
 * Checks whether data that was written with the writer schema can be read with the reader schema.
 * Schemas are graphs of types, with cycles if they are recursive. Each format supplies the rules
 * for one *pair* of a writer's and a reader's node, and this file walks the graphs. The `Budget`
 * limits the work, because schemas come from clients.
 */
import { getOrCreate } from './collections.ts'
import { abbreviate, type Budget, limits } from './limits.ts'
import type { Difference } from './types.ts'

/** Why a change is breaking, and how to fix it on either side. */
export interface Problem {
  readonly reason: string
  readonly readerFix: string
  readonly writerFix: string
}

export interface Finding extends Difference {
  /** Undefined for a harmless change. */
  readonly problem: Problem | undefined
}

/** The findings for one pair. Capped, since shared types can repeat one exponentially often. */
export class Report {
  readonly findings: Finding[] = []
  readonly #budget: Budget
  #problems = 0

  constructor(budget: Budget) {
    this.#budget = budget
  }

  get isCompatible(): boolean {
    return this.#problems === 0
  }

  add(kind: string, path: string, problem?: Problem): void {
    this.#budget.spend(2)
    const count = problem ? this.#problems : this.findings.length
    if (count >= limits.maxIncompatibilities) return
    if (problem) this.#problems++
    this.findings.push({ kind, path, problem })
  }

  /** Adds the findings of a nested pair, and returns whether that pair is compatible. */
  include(prefix: string, nested: Report): boolean {
    for (const { kind, path, problem } of nested.findings) this.add(kind, prefix + path, problem)
    return nested.isCompatible
  }
}

/** A JSON Pointer segment (RFC 6901). */
export function segment(name: string): string {
  return `/${abbreviate(name).replaceAll('~', '~0').replaceAll('/', '~1')}`
}

export interface Comparison<Node> {
  readonly report: Report
  readonly budget: Budget
  readonly compare: (writer: Node, reader: Node) => Report
}

interface Pair {
  report?: Report
  isAssumedCompatible: boolean
  pass: number
}

const stepsPerPair = 4

/**
 * Computes the greatest fixed point of `rules`. A pair that is reached again through a cycle is
 * assumed to be compatible. If that proves wrong, the compatible results may depend on it, and
 * another pass recomputes them. Incompatible results are final, so the passes terminate.
 */
export function compareGraphs<Node>(
  roots: { writer: Node; reader: Node },
  budget: Budget,
  rules: (writer: Node, reader: Node, comparison: Comparison<Node>) => void,
): Finding[] {
  const pairs = new Map<Node, Map<Node, Pair>>()
  let pass = 0
  let lastPass = 0

  function compare(writer: Node, reader: Node): Report {
    budget.spend(stepsPerPair)
    const byReader = getOrCreate(pairs, writer, () => new Map<Node, Pair>())
    const cached = byReader.get(reader)
    if (cached?.report && (cached.pass === pass || !cached.report.isCompatible))
      return cached.report
    const report = new Report(budget)
    if (cached?.pass === pass) {
      cached.isAssumedCompatible = true
      return report
    }
    const pair: Pair = { isAssumedCompatible: false, pass }
    byReader.set(reader, pair)
    budget.nested(() => rules(writer, reader, { report, budget, compare }))
    pair.report = report
    if (pair.isAssumedCompatible && !report.isCompatible) lastPass = pass + 1
    return report
  }

  for (; ; pass++) {
    const { findings } = compare(roots.writer, roots.reader)
    if (pass === lastPass) return findings
  }
}
