/**
 * Decides when the active controller demotes a broker, and when it reinstates the broker.
 *
 * A broker can keep sending heartbeats while its disk is full, hung or slow, or while it cannot
 * reach its peers. A demotion moves the leadership of partitions away from that broker or disk.
 * `diagnose` compares the brokers' health reports and returns a *diagnosis*: the demotions that are
 * justified at this moment. Following every diagnosis at once would move leaders back and forth, so
 * this class adds delays. A diagnosis must persist before it causes a demotion, and must stay
 * absent for a *probation* before the demotion ends.
 *
 * Invariant: at most one command per broker is in flight, so each command is based on the outcome
 * of the previous one.
 *
 * Example: a disk of broker 2 is diagnosed as slow from second 0, and is demoted at second 5. The
 * diagnosis disappears at second 20, and the disk is reinstated at second 30. If the broker is
 * demoted again within ten minutes, its next probation lasts 20 seconds instead of 10.
 *
 * The timers are kept only in memory, so a new controller restarts them. With
 * `naru.auto.demotion.enable=false`, the same rules start and end warnings instead. See
 * docs/internals/decisions/0013-demote-brokers-that-cannot-serve.md.
 */
import { assert } from '@naru/base'
import {
  autoDemotionKey,
  type BrokerDemotion,
  type DemotionReason,
  type NodeId,
  resourceTypes,
} from '@naru/model'
import type { Command } from '../commands/commands.ts'
import { configKey, type Demotion, type MetadataImage } from '../image.ts'
import { demotionsOf, isSameDemotion } from './demotions.ts'
import { diagnose, type ReportingBroker, unreachablePeersOf } from './diagnosis.ts'
import type { HealthReport } from './health-report.ts'

export type DemotionCommand = Extract<Command, { readonly type: 'setDemotion' }>

type TimesByReason = Readonly<Partial<Record<DemotionReason, number>>>

/**
 * How long a diagnosis must persist. Brokers measure at different times. If all disks fill up
 * together, the first broker to notice would otherwise be demoted, although no peer is better off.
 */
const persistenceMs: TimesByReason = {
  'disk-full': 1_500,
  'disk-hung': 750,
  'disk-slow': 5_000,
}
/** When space is freed on all full disks at once, some report it up to this much later. */
const recoverySkewMs = 3_000
/** The links of a broker that was down count as broken until its peers have probed them again. */
const reprobeMs = 5_000
/** How long a demotion outlasts its diagnosis. Each relapse doubles the time. */
const probation = { initialMs: 10_000, maxMs: 320_000 }
/** A demotion is a relapse if the broker was reinstated at most this long ago. */
const relapseWindowMs = 600_000
const evaluationIntervalMs = 100
/** A longer gap between heartbeats is a pause of the controller, in which it observed nothing. */
const maxStepMs = 1_000
const maxReportAgeMs = 2_000

/**
 * A difference between the diagnosis and the demotions in force, first seen at `sinceMs`. If
 * `isDemoted`, a demotion is no longer justified. Otherwise, a justified demotion is missing.
 */
interface Discrepancy {
  readonly demotion: Demotion
  readonly isDemoted: boolean
  readonly sinceMs: number
}

interface TrackedBroker {
  report: HealthReport
  reportedMs: number
  /** When the broker's reports began, or resumed after a gap. */
  returnedMs: number
  discrepancies: readonly Discrepancy[]
  probationMs: number
  reinstatedMs: number
}

export class DemotionPolicy {
  readonly #image: MetadataImage
  readonly #tracked = new Map<NodeId, TrackedBroker>()
  /** The brokers for which a command is in flight. */
  readonly #pending = new Set<NodeId>()
  /** The demotions that would be in force. Undefined while automatic demotion is enabled. */
  #warnings: Pick<MetadataImage, 'demotions'> | undefined
  /** The brokers of the last evaluation. */
  #reporting: readonly ReportingBroker[] = []
  #lastInputMs: number | undefined
  /** The time that the controller has been observing, without its pauses. */
  #observedMs = 0
  #evaluatedMs = Number.NEGATIVE_INFINITY
  /** The last time that a full disk was not diagnosed, because no peer had space either. */
  #allFullMs = Number.NEGATIVE_INFINITY

  /** `image` is the committed metadata, which its owner keeps up to date. */
  constructor(image: MetadataImage) {
    this.#image = image
  }

  /** Returns the commands to submit, for any broker. Each must be passed to `onCommandSettled`. */
  onReport(nodeId: NodeId, report: HealthReport, nowMs: number): DemotionCommand[] {
    this.#observedMs += Math.min(nowMs - (this.#lastInputMs ?? nowMs), maxStepMs)
    this.#lastInputMs = nowMs
    const tracked = this.#tracked.get(nodeId) ?? newTrackedBroker(report)
    const hasReturned = this.#observedMs - tracked.reportedMs > maxReportAgeMs
    if (hasReturned) tracked.returnedMs = this.#observedMs
    this.#tracked.set(nodeId, Object.assign(tracked, { report, reportedMs: this.#observedMs }))
    if (this.#observedMs - this.#evaluatedMs < evaluationIntervalMs) return []
    this.#evaluatedMs = this.#observedMs
    const commands = this.#isEnabled ? this.#demote() : this.#warn()
    for (const { nodeId: target } of commands) {
      assert(
        !this.#pending.has(target),
        `Broker ${target} already has a demotion command in flight`,
      )
      this.#pending.add(target)
    }
    return commands
  }

  /** Called when a command is applied or has failed. */
  onCommandSettled({ nodeId }: DemotionCommand): void {
    this.#pending.delete(nodeId)
  }

  /** The demotions that a broker would have if automatic demotion were enabled. */
  warningsOf(nodeId: NodeId): BrokerDemotion[] {
    return this.#warnings === undefined ? [] : demotionsOf(this.#warnings, nodeId)
  }

  /** The peers with which a broker cannot exchange records. */
  unreachablePeersOf(nodeId: NodeId): NodeId[] {
    return unreachablePeersOf(nodeId, this.#reporting)
  }

  get #isEnabled(): boolean {
    const defaults = this.#image.configs.get(configKey(resourceTypes.broker, ''))
    return defaults?.get(autoDemotionKey) !== 'false'
  }

  /** The demotions or the warnings that earlier diagnoses have led to. */
  get #verdicts(): Pick<MetadataImage, 'demotions'> {
    return this.#warnings ?? this.#image
  }

  #demote(): DemotionCommand[] {
    this.#warnings = undefined
    return this.#evaluate()
  }

  /** Updates the warnings, and lifts automatic demotions, also of brokers that are down. */
  #warn(): DemotionCommand[] {
    const demoted = [...this.#image.demotions].map(([id, all]) => [id, automaticOf(all)] as const)
    this.#warnings ??= { demotions: new Map(demoted) }
    const warnings = this.#warnings.demotions
    for (const { nodeId, demotion, isDemoted } of this.#evaluate()) {
      const others = without(warnings.get(nodeId) ?? [], [demotion])
      warnings.set(nodeId, isDemoted ? [...others, demotion] : others)
    }
    return demoted.flatMap(([nodeId, [demotion]]) =>
      demotion === undefined || this.#pending.has(nodeId)
        ? []
        : setDemotion(nodeId, demotion, false),
    )
  }

  #evaluate(): DemotionCommand[] {
    this.#reporting = [...this.#reportingBrokers()]
    // With no peer to compare it to, a broker would appear healthy however sick it is.
    const diagnoses = diagnose(this.#reporting.length > 1 ? this.#reporting : [], this.#verdicts)
    const isSpared = ({ broker, report }: ReportingBroker) =>
      report.disks.some(({ isFull }) => isFull) &&
      diagnoses.get(broker.nodeId)?.every(({ reason }) => reason !== 'disk-full')
    if (this.#reporting.some(isSpared)) this.#allFullMs = this.#observedMs
    const commands: DemotionCommand[] = []
    for (const [nodeId, tracked] of this.#tracked) {
      tracked.discrepancies = this.#discrepancies(nodeId, tracked, diagnoses.get(nodeId))
      const due = tracked.discrepancies.find(
        (discrepancy) => this.#dueMs(discrepancy, tracked) <= this.#observedMs,
      )
      if (due !== undefined && !this.#pending.has(nodeId))
        commands.push(this.#resolve(nodeId, tracked, due))
    }
    return commands
  }

  *#reportingBrokers(): Generator<ReportingBroker> {
    for (const [nodeId, { report, reportedMs }] of this.#tracked) {
      const broker = this.#image.brokers.get(nodeId)
      if (broker === undefined) this.#tracked.delete(nodeId)
      else if (!broker.isFenced && this.#observedMs - reportedMs <= maxReportAgeMs)
        yield { broker, report }
    }
  }

  /**
   * Compares a broker's diagnosis with its demotions. `diagnosis` is empty for a healthy broker,
   * and undefined if its health is unknown, for example because it has stopped reporting. In that
   * case the broker keeps its demotions, and its probation starts again.
   */
  #discrepancies(
    nodeId: NodeId,
    { discrepancies, returnedMs }: TrackedBroker,
    diagnosis: readonly Demotion[] | undefined,
  ): Discrepancy[] {
    if (diagnosis === undefined) return []
    const automatic = automaticOf(this.#verdicts.demotions.get(nodeId) ?? [])
    // If all disks of the controller's own node become slow, it may resign after demoting only some
    // of them. The next controller has just begun to receive reports. It skips the delay for a
    // reason that has already demoted another disk of the same broker.
    const isInherited = ({ reason }: Demotion) =>
      this.#observedMs - returnedMs <= maxReportAgeMs &&
      automatic.some((other) => other.reason === reason)
    const track = (demotion: Demotion, isDemoted: boolean, sinceMs = this.#observedMs) =>
      discrepancies.find(
        (known) => known.isDemoted === isDemoted && isSameDemotion(known.demotion, demotion),
      ) ?? { demotion, isDemoted, sinceMs }
    return [
      ...without(diagnosis, automatic).map((demotion) =>
        track(demotion, false, isInherited(demotion) ? Number.NEGATIVE_INFINITY : undefined),
      ),
      ...without(automatic, diagnosis).map((demotion) => track(demotion, true)),
    ]
  }

  /** The time at which a discrepancy, if it lasts, leads to a demotion or a reinstatement. */
  #dueMs(
    { demotion: { reason }, isDemoted, sinceMs }: Discrepancy,
    tracked: TrackedBroker,
  ): number {
    if (isDemoted) return sinceMs + tracked.probationMs
    return Math.max(sinceMs + (persistenceMs[reason] ?? 0), this.#graceEndsMs(tracked)[reason] ?? 0)
  }

  /**
   * The earliest time of a demotion, for the reasons whose reports may be outdated. A disk may
   * still be reported as full just after space was freed on all brokers, and peers still report
   * broken links to a broker that has just restarted.
   */
  #graceEndsMs({ returnedMs }: TrackedBroker): TimesByReason {
    return { 'disk-full': this.#allFullMs + recoverySkewMs, network: returnedMs + reprobeMs }
  }

  #resolve(nodeId: NodeId, tracked: TrackedBroker, due: Discrepancy): DemotionCommand {
    const { demotion, isDemoted } = due
    if (isDemoted) tracked.reinstatedMs = this.#observedMs
    else if (tracked.reinstatedMs > Number.NEGATIVE_INFINITY) {
      const isRelapse = this.#observedMs - tracked.reinstatedMs <= relapseWindowMs
      tracked.probationMs = isRelapse
        ? Math.min(2 * tracked.probationMs, probation.maxMs)
        : probation.initialMs
      tracked.reinstatedMs = Number.NEGATIVE_INFINITY
    }
    return setDemotion(nodeId, demotion, !isDemoted)
  }
}

function setDemotion(nodeId: NodeId, demotion: Demotion, isDemoted: boolean): DemotionCommand {
  const cause = `broker ${nodeId} ${isDemoted ? 'demoted' : 'reinstated'}: ${demotion.reason}`
  return { type: 'setDemotion', nodeId, demotion, isDemoted, cause }
}

function automaticOf(demotions: readonly Demotion[]): Demotion[] {
  return demotions.filter(({ reason }) => reason !== 'operator')
}

function newTrackedBroker(report: HealthReport): TrackedBroker {
  return {
    report,
    reportedMs: Number.NEGATIVE_INFINITY,
    returnedMs: 0,
    discrepancies: [],
    probationMs: probation.initialMs,
    reinstatedMs: Number.NEGATIVE_INFINITY,
  }
}

function without(demotions: readonly Demotion[], others: readonly Demotion[]): Demotion[] {
  return demotions.filter((demotion) => !others.some((other) => isSameDemotion(demotion, other)))
}
