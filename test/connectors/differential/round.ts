/** Runs many cases at once, so that they share the connectors, a broker and the faults. */
import { setTimeout as pause } from 'node:timers/promises'
import { ConnectCluster } from '../connect-cluster.ts'
import { compareEvents } from './events.ts'
import { LongTransactions } from './long-transactions.ts'
import { type Copy, Pipelines, type Run } from './pipelines.ts'
import { Registry } from './registry.ts'
import { type Fault, type RoundSettings, settingsOf } from './settings.ts'
import { objectionTo } from './stops.ts'
import { type Case, Choices, type Subject, type Watch } from './subject.ts'
import { type Limits, plantAndRepair } from './verification.ts'

export interface RoundOptions {
  /** The features to omit. */
  readonly excluded?: RegExp | undefined
  /** Each copy with differences takes a second to verify, and several to repair. */
  readonly limits: Limits
  /** Receives each stage, and in the end the log of the workers. */
  readonly log?: ((text: string) => void) | undefined
}

/**
 * A source polls for DDL that no change follows, so the topics must first be idle for a while,
 * and for longer if a copy differs.
 */
const quietMs = { equal: 2500, different: 12_000 }

/** With a hundred partitions for each sink, shorter intervals would cost most of a round's CPU. */
const workerSettings = {
  'session.timeout.ms': '3000',
  'heartbeat.interval.ms': '700',
  'offset.flush.interval.ms': '400',
}

/**
 * The seeds must have the same settings.
 * @throws if a task fails without naming a table, or does not catch up.
 */
export async function runRound(
  subjects: readonly Subject[],
  seeds: readonly number[],
  options: RoundOptions,
): Promise<Copy[]> {
  const settings = settingsOf(seeds[0] ?? 0)
  const excluded = [options.excluded ?? [], settings.isAvro ? /non-Avro name/ : []].flat()
  const runs = subjects.map((subject) => ({
    subject,
    cases: seeds
      .map((seed) => subject.generate(new Choices(seed, excluded)))
      .filter(({ sinks }) => sinks.length > 0),
  }))
  const { copies, markers, complete } = await copyAndCompare(runs, settings, options)
  for (const { subject, cases } of runs) {
    const failures = await compareEvents(subject, cases, markers)
    for (const copy of copies) copy.failures.push(...(failures.get(copy.generated) ?? []))
  }
  for (const copy of copies) {
    const { generated, sink, stop, failures } = copy
    if (stop === undefined) continue
    const damage = await generated.findDamage?.(sink.name, complete.has(copy))
    const found = [objectionTo(stop, generated), damage && `${damage}, after ${stop}`]
    failures.push(...found.filter((failure) => failure !== undefined))
  }
  return copies
}

async function copyAndCompare(
  runs: readonly Run[],
  settings: RoundSettings,
  options: RoundOptions,
) {
  const { log = () => {} } = options
  const support = settings.isExactlyOnce ? 'enabled' : 'disabled'
  await using cluster = await ConnectCluster.start({
    settings: { ...workerSettings, 'exactly.once.source.support': support },
  })
  await using registry = settings.isAvro ? await Registry.start(cluster.brokers.bootstrap) : null
  using cleanup = new DisposableStack()
  cleanup.defer(() => log(cluster.workers.map((worker) => worker.log).join('\n')))
  const pipelines = new Pipelines(cluster, runs, settings, registry?.url)
  const round = { cluster, registry, pipelines, settings }
  const running = () => pipelines.copies.filter(({ stop }) => stop === undefined)
  await runPhase(runs, 0)
  await pipelines.create()
  if (options.excluded?.test('snapshot race')) await pipelines.waitForSources()
  await runPhase(runs, 1)
  await pipelines.settle()
  const complete = new Set(running())
  await using watching = new AsyncDisposableStack()
  watching.defer(await watchCopies(pipelines.copies))
  await runFaults(round, runs, options)
  log('Comparing')
  await compare(round, running, '')
  await watching.disposeAsync()
  const isEqual = ({ sink, failures }: Copy) => sink.isVerified && failures.length === 0
  const verified = options.excluded?.test('verify') ? [] : running().filter(isEqual)
  const restored: Copy[] = []
  for (const [target, group] of Map.groupBy(verified, ({ sink }) => sink.name)) {
    log(`Verifying the copies in ${target}`)
    const sinks = [...Map.groupBy(group, ({ connector }) => connector)]
    const repairs = sinks.map(([sink, all]) => plantAndRepair(cluster, sink, all, options.limits))
    restored.push(...(await Promise.all(repairs)).flat())
    await pipelines.settle()
  }
  log('Comparing')
  await compare(round, () => restored, 'after the repair, ')
  for (const { stop, failures } of verified)
    if (stop !== undefined) failures.push(`it stopped during the repair: ${stop}`)
  return { copies: pipelines.copies, markers: pipelines.markers, complete }
}

/** Long transactions span the phases up to the kills, and others the remaining ones. */
async function runFaults(round: Round, runs: readonly Run[], { log, excluded }: RoundOptions) {
  const { pipelines, settings } = round
  const transactions = excluded?.test('long transaction')
    ? undefined
    : new LongTransactions(pipelines, runs, settings)
  const phases = settings.faults.map((fault, index) => ({ fault, phase: index + 2 }))
  const afterKill = settings.faults.indexOf('kill') + 1
  for (const span of [phases.slice(0, afterKill), phases.slice(afterKill)]) {
    if (span.length === 0) continue
    await transactions?.begin()
    const lastPhaseOf = (generated: Case) =>
      span.findLast(({ phase }) => generated.phases[phase]?.length)?.phase
    for (const { fault, phase } of span) {
      log?.(`Phase ${phase}: ${fault}`)
      const half = async (which: number) => {
        const isInHalf = ({ seed }: Case) => seed % 2 === which
        await runPhase(runs, phase, isInHalf)
        // The reload after a table's last migration then meets an open transaction.
        await transactions?.lockTables((it) => isInHalf(it) && lastPhaseOf(it) === phase)
      }
      await faults[excluded?.test(fault) ? 'no fault' : fault](round, half)
    }
    log?.('Ending the long transactions')
    await transactions?.end()
  }
}

/** Reads the copies again and again. The result stops that, and fails those that lost a row. */
async function watchCopies(copies: readonly Copy[]): Promise<() => Promise<void>> {
  const watches = new Map<Case, Watch | undefined>()
  const sample = ({ generated, sink }: Copy) => watches.get(generated)?.sample(sink.name)
  for (const copy of copies) {
    if (!watches.has(copy.generated)) watches.set(copy.generated, await copy.generated.watch?.())
    await sample(copy)
  }
  let isWatching = true
  const readers = [...Map.groupBy(copies, ({ sink }) => sink.target).values()].map(async (all) => {
    for (let turn = 0; isWatching; turn++) {
      const startMs = performance.now()
      await sample(all[turn % all.length] as Copy)
      // Leaves most of the time to the connectors.
      await pause(Math.min(1000, 2 + 4 * (performance.now() - startMs)))
    }
  })
  return async () => {
    isWatching = false
    await Promise.all(readers)
    for (const { generated, sink, failures } of copies) {
      const loss = watches.get(generated)?.findLoss(sink.name)
      if (loss !== undefined) failures.push(loss)
    }
  }
}

/** The cases of a database take turns, so a source may see each step by itself. */
async function runPhase(runs: readonly Run[], phase: number, filter = (_: Case) => true) {
  const runAll = async ({ cases }: Run) => {
    const steps = cases
      .filter(filter)
      .flatMap(({ phases }) => (phases[phase] ?? []).map((run, turn) => ({ run, turn })))
    for (const { run } of steps.sort((a, b) => a.turn - b.turn)) await run()
  }
  await Promise.all(runs.map(runAll))
}

interface Round {
  readonly cluster: ConnectCluster
  readonly registry: Registry | null
  readonly pipelines: Pipelines
  readonly settings: RoundSettings
}

/** `half` runs the phase of half of the cases. */
const faults: Record<
  Fault,
  (round: Round, half: (which: 0 | 1) => Promise<void>) => Promise<void>
> = {
  async 'no fault'({ pipelines }, half) {
    await half(0)
    await half(1)
    await pipelines.waitForSources()
  },
  /** The first kill leaves a backlog, which spans migrations. The second interrupts its replay. */
  async kill({ cluster, pipelines }, half) {
    await half(0)
    await cluster.worker.terminate('SIGKILL')
    await Promise.all([half(1), cluster.startWorker()])
    await pipelines.waitForSources({ ignoresReloads: true })
    await cluster.worker.terminate('SIGKILL')
    await cluster.startWorker()
    await pipelines.waitForSources()
  },
  async 'pause sources'({ pipelines }, half) {
    await pipelines.pause('source')
    await half(0)
    await half(1)
    await pipelines.resume('source')
  },
  async 'pause sinks'(round, half) {
    await round.pipelines.pause('sink')
    await faults['no fault'](round, half)
    await round.pipelines.resume('sink')
  },
  /** The sinks meet the outage with the first half, and the sources with the second. */
  async 'registry outage'({ registry, pipelines, settings }, half) {
    await pipelines.pause('sink')
    await half(0)
    await pipelines.waitForSources()
    const isExcused = pipelines.watchRestarts()
    registry?.fail(settings.outage)
    await pipelines.resume('sink')
    await half(1)
    await pipelines.waitForSources({ isExcused })
    await pipelines.waitForSinks(isExcused)
    await registry?.restore()
  },
}

/** Compares each copy after its last record. */
async function compare({ pipelines, settings }: Round, copies: () => Copy[], prefix: string) {
  const differences = new Map<Copy, string | undefined>()
  for (let lastMoveMs = performance.now(); ;) {
    const moved = await pipelines.settle()
    const settledMs = performance.now()
    if (moved.size > 0) lastMoveMs = settledMs
    const stale = copies().filter((copy) => moved.has(copy) || !differences.has(copy))
    for (const copy of stale) {
      const comparing = copy.generated.compare(copy.sink.name, settings)
      differences.set(copy, await comparing.catch((error) => `it cannot be read: ${error}`))
    }
    const areEqual = copies().every((copy) => differences.get(copy) === undefined)
    if (stale.length === 0 && settledMs - lastMoveMs > quietMs[areEqual ? 'equal' : 'different'])
      break
    await pause(300)
  }
  for (const copy of copies()) {
    const difference = differences.get(copy)
    if (difference !== undefined) copy.failures.push(prefix + difference)
  }
}

export function describeFailure(
  { subject, generated, sink, failures }: Copy,
  maxLines = 1,
): string {
  const lines = generated.script.split('\n').map((line) => line.slice(0, 1500))
  const flags = `--database ${subject.name} --kind tables --target ${sink.target} --seed ${generated.seed}`
  return [
    `FAILED npm run fuzz:connect -- ${flags} --scenarios 1`,
    ...failures,
    `features: ${[...generated.features].join(', ')}`,
    ...lines.slice(0, maxLines),
  ].join('\n')
}
