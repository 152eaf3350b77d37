/** Compares the due and the final results of generated streaming queries with DuckDB's. */
import { SeededRandom } from '@naru/fakes'
import { BatchEngine } from './batch-engine.ts'
import { type Anomaly, type Event, generateWorkload, type Workload, withPauses } from './data.ts'
import { describe, differenceOf, missingFrom } from './difference.ts'
import { dueTimeOf } from './due.ts'
import { hasLinks, withFormats } from './formats.ts'
import { compareAtLimits } from './limits/compare.ts'
import { Placement } from './placement.ts'
import { generateQuery, type Query } from './queries.ts'
import { hasHeartbeats } from './relations.ts'
import { planQuery, type Report, runStreaming, scriptOf } from './streaming-engine.ts'

export interface Case {
  readonly seed: number
  readonly query: Query
  readonly workload: Workload
  /** Whether the state is in real files, which are damaged between the phases. */
  readonly damagesState?: boolean
}

export interface Outcome extends Case {
  /** The size of DuckDB's result. */
  readonly rows: number
  /** How many events were reported as late or failed. */
  readonly reported: number
  /** What the input had, and what has happened to the tasks. */
  readonly conditions: readonly string[]
  /** Undefined if the results agree. */
  readonly problem: string | undefined
  /** Set if the problem is in the seed's chain with values near their limits. */
  readonly script?: string
}

/** How an event may be reported. No other is outside the declared bounds. */
const allowedReports: Partial<Record<Anomaly, Report['kind']>> = {
  straggler: 'late',
  'slow clock': 'late',
  'future clock': 'failed',
  'unfit value': 'failed',
  deleted: 'failed',
}

/**
 * Yields the outcomes of `count` consecutive seeds, each of which can be repeated alone.
 * @param isPlain Runs each generated query and all its variants in JSON, with state in memory, and
 *   no chain with values near their limits.
 */
export async function* compareQueries(
  firstSeed: number,
  count: number,
  { isPlain = false } = {},
): AsyncGenerator<Outcome> {
  using batch = await BatchEngine.open()
  for (let seed = firstSeed; seed < firstSeed + count; seed++) {
    const { expected, ...generated } = await generateCase(batch, seed)
    const outcome = await compareVariants(batch, generated, expected, isPlain)
    if (isPlain || outcome.problem !== undefined) yield outcome
    else {
      const { conditions, problem, script } = await compareAtLimits(batch, seed)
      const all = [...outcome.conditions, ...conditions]
      yield { ...outcome, conditions: all, ...(problem !== undefined && { problem, script }) }
    }
  }
}

/** Gives the topics between the queries random formats. */
export async function inAnyFormats(original: Case, random: SeededRandom): Promise<Case> {
  const { seed, query, workload } = original
  if (!hasLinks(query)) return original
  const placement = new Placement(seed, query.reads, workload)
  // A statement that is rejected is reported when it runs.
  const planned = await planQuery(query, workload, placement).catch(() => undefined)
  const keyTypesOf = (name: string) =>
    (planned?.catalog.sources.get(name)?.columns ?? [])
      .filter(({ role }) => role === 'key')
      .map(({ type }) => type.kind)
  return { ...original, query: withFormats(query, random, keyTypesOf) }
}

/**
 * Returns a case with DuckDB's result for all events that can be read.
 * @param restrict Removes from the workload what the caller cannot run.
 */
export async function generateCase(
  batch: BatchEngine,
  seed: number,
  restrict = (workload: Workload) => workload,
): Promise<Case & { readonly expected: unknown[][] }> {
  const random = new SeededRandom(seed)
  const generated = restrict(generateWorkload(random))
  for (;;) {
    const query = generateQuery(random, generated)
    const decidable = generated.events.filter((event) => isDecidable(event, query, generated))
    // The lag of a table is measured on the wall clock, so its producer cannot pause for long.
    const events = query.joinsChangingTable ? decidable : withPauses(random, decidable, generated)
    const expected = await batch.run(query, events.filter(canBeRead))
    // An empty result shows little.
    if (expected.length === 0 && random.chance(0.9)) continue
    return { seed, query, workload: { ...generated, events }, expected }
  }
}

const canBeRead = ({ anomaly }: Event) => anomaly !== 'unfit value' && anomaly !== 'deleted'

/**
 * A query may accept a row with an unfit `A` only if its result does not depend on that column. The
 * oracle gets a value that is not in the record, so a query that rounds it or reads NULL differs.
 */
function withUnknownValue(event: Event): Event {
  if (event.anomaly !== 'unfit value') return event
  return { ...event, anomaly: undefined, values: event.values?.with(0, 77) ?? null }
}

/**
 * Also runs one variant of the query, or all if plain. Each is held to DuckDB's result for the
 * original text, and not to its output, because the schedule decides which stragglers are late.
 */
async function compareVariants(
  batch: BatchEngine,
  original: Case,
  expected: unknown[][],
  isPlain: boolean,
): Promise<Outcome> {
  const random = new SeededRandom(original.seed ^ 0xf04a75)
  const run = async (each: Case) =>
    compare(batch, isPlain ? each : await inAnyFormats(each, random), expected)
  const damagesState = !isPlain && original.workload.phases > 1 && random.chance(0.4)
  const outcome = await run({ ...original, damagesState })
  if (outcome.problem !== undefined) return outcome
  const conditions = [...outcome.conditions]
  const variants = [...(original.query.variants ?? [])]
  const chosen = isPlain || variants.length === 0 ? variants : [random.pick(variants)]
  for (const [variation, statements] of chosen) {
    const query = { ...original.query, statements, hasHeartbeats: hasHeartbeats(variation) }
    const variant = await run({ ...original, query })
    if (variant.problem !== undefined)
      return { ...variant, conditions: [...variant.conditions, variation] }
    conditions.push(variation)
  }
  return { ...outcome, conditions }
}

/**
 * The oracle either has an event or lacks it. That cannot describe a row that is late for only
 * some of its uses, as in a self-join or in overlapping windows. Likewise, the watermark can
 * advance between two rows that `UNNEST` has made of one event, so that only the second is late.
 */
function isDecidable(
  { source, anomaly, phase }: Event,
  query: Query,
  { phases }: Workload,
): boolean {
  const reads = query.reads.filter((each) => each === source).length
  if (query.canHaveLateCopies && anomaly && allowedReports[anomaly] === 'late') return false
  switch (anomaly) {
    case 'straggler':
      return (
        reads === 1 && query.deadlines <= 1 && !query.needsRecentRows && !query.hasPartialMatches
      )
    case 'slow clock':
      return reads === 1 && !query.needsRecentRows
    case 'fast clock':
      // No row waits for its time. The versions that it misses are reported when they arrive.
      return reads > 0 && (source.isTable || phase === phases - 1 || !query.joinsChangingTable)
    case 'future clock':
    case 'unfit value':
      return reads === 1 || (reads > 1 && query.statements.length === 1)
    default:
      return reads > 0
  }
}

/** @param complete DuckDB's result for all events that can be read, if it is known. */
export async function compare(
  batch: BatchEngine,
  given: Case,
  complete?: unknown[][],
): Promise<Outcome> {
  const { seed, query, workload, damagesState } = given
  const { events } = workload
  const conditions = conditionsOf(query, workload)
  const outcome = { ...given, conditions, rows: complete?.length ?? 0, reported: 0 }
  const result = await runStreaming(query, workload, seed, damagesState).catch(
    (error: Error) => error,
  )
  if (result instanceof Error) return { ...outcome, problem: `${result}` }
  const reported = new Set(result.reports.map(({ event }) => event))
  const accepted = events.filter((event) => !reported.has(event)).map(withUnknownValue)
  const isComplete = events.every((event) => reported.has(event) !== canBeRead(event))
  const expected = complete && isComplete ? complete : await batch.run(query, accepted)
  const wrong = result.reports.find(
    ({ kind, event }) => !event?.anomaly || allowedReports[event.anomaly] !== kind,
  )
  conditions.push(...result.conditions)
  const due = result.earlyRows ? await batch.run(query, accepted, dueTimeOf(query, workload)) : []
  const overdue = missingFrom(result.earlyRows ?? [], due)
  if (due.length > 0) conditions.push('results due before the clock advances')
  const problems = [
    wrong && `a row within the bounds is ${wrong.kind}: ${wrong.text}`,
    accepted.every(canBeRead) ? undefined : 'a record that cannot be read is not reported',
    differenceOf(expected, result.rows),
    overdue.length > 0
      ? `of ${due.length} rows that are due, ${describe(overdue, 'missing')}`
      : undefined,
  ]
  return {
    ...outcome,
    rows: expected.length,
    reported: reported.size,
    problem: problems.find(Boolean),
  }
}

function conditionsOf({ reads }: Query, { phases, disorderMs, events }: Workload): string[] {
  const ofSources = reads.flatMap(({ isTable, order, evolves, growth }) => [
    !isTable && disorderMs > 0 && 'disorder',
    order && `table in ${order} order`,
    evolves && 'schema changes',
    growth && 'added partitions',
  ])
  const all = [
    ...ofSources,
    events.some(({ wasPaused }) => wasPaused) && 'pausing producers',
    phases > 1 && 'idle between phases',
    ...events.map((it) => it.anomaly),
  ]
  return [...new Set(all.filter((each) => typeof each === 'string'))]
}

export function describeFailure(outcome: Outcome): string {
  const { seed, query, workload, conditions, problem, script } = outcome
  if (script !== undefined) return `seed ${seed} (values near their limits): ${problem}\n${script}`
  const setting = [`${workload.partitions} partitions`, ...conditions].join(', ')
  return `seed ${seed} (${setting}): ${problem}\n${scriptOf(query, workload)}`
}

/** Removes events for as long as the case still fails. */
export async function shrink(failed: Outcome): Promise<Outcome> {
  using batch = await BatchEngine.open()
  let smallest = failed
  for (const size of [32, 8, 2, 1, 1]) {
    for (let end = smallest.workload.events.length; end > 0; end -= size) {
      const events = smallest.workload.events.filter((_, at) => at < end - size || at >= end)
      const outcome = await compare(batch, { ...failed, workload: { ...failed.workload, events } })
      if (outcome.problem !== undefined) smallest = outcome
    }
  }
  return smallest
}
