import {
  coarse,
  type Frame,
  type FrameHeader,
  fine,
  healthStates,
  parseLagName,
  type Row,
  slotOf,
  stepStart,
  trendRetentionMs,
} from './frame.ts'
import { isActive, SeriesTable } from './series-table.ts'

/** What a frame has lost for lack of room. */
export interface Omissions {
  readonly topics: ReadonlySet<string>
  readonly groups: ReadonlySet<string>
}

/**
 * The trends of the last 24 hours, in memory of a fixed size. A frame that the trend topic lacks is
 * only flagged as unsaved, so an outage of any length needs no further memory.
 */
export class TrendStore {
  readonly brokers = new SeriesTable(2, 'mean')
  readonly topics = new SeriesTable(2, 'mean', (slots) => this.#markPartial(slots))
  readonly lags = new SeriesTable(1, 'max')
  readonly #headers = new Map<number, FrameHeader>()
  readonly #unsaved = new Set<number>()

  /** Undefined if there is no frame for the step. */
  header(step: Pick<Frame, 'stepMs' | 'atMs'>): FrameHeader | undefined {
    const header = this.#headers.get(slotOf(step))
    return header?.atMs === step.atMs ? header : undefined
  }

  /** A topic's records per second in this step or, while its sample is in flight, the last one. */
  currentRate(topic: string, nowMs: number): number | undefined {
    const [{ stepMs }, atMs] = [fine, stepStart(fine, nowMs)]
    const header = this.header({ stepMs, atMs }) ?? this.header({ stepMs, atMs: atMs - stepMs })
    return (header && this.topics.reader(topic, 0)(slotOf(header))) ?? undefined
  }

  /** Adds a sample of this console. */
  record(frame: Frame, nowMs: number): Omissions | undefined {
    return this.#put(frame, nowMs, false)
  }

  /** Adds a frame from the topic, which any console may have written. */
  load(frame: Frame, nowMs: number): void {
    const { atMs } = frame
    if (atMs > nowMs + fine.stepMs || atMs < nowMs - trendRetentionMs) return
    // If our frame is better, save it again. Compaction would otherwise keep the worse, later one.
    if (this.#put(frame, nowMs, true) === undefined) this.#unsaved.add(slotOf(frame))
  }

  /** The frames that the topic lacks, oldest first. A coarse one is due when its step has ended. */
  unsaved(nowMs: number): FrameHeader[] {
    const endOf = ({ atMs, stepMs }: FrameHeader) => atMs + stepMs
    return [...this.#unsaved]
      .flatMap((slot) => this.#headers.get(slot) ?? [])
      .filter((header) => header.stepMs === fine.stepMs || endOf(header) <= nowMs)
      .sort((a, b) => endOf(a) - endOf(b) || a.stepMs - b.stepMs)
  }

  /** Undefined if the frame has been replaced. */
  frame(header: FrameHeader): Frame | undefined {
    const slot = slotOf(header)
    if (this.#headers.get(slot) !== header) return undefined
    const { brokers, topics, lags } = this
    return {
      ...header,
      brokers: brokers.rows(slot),
      topics: topics.rows(slot),
      lags: lags.rows(slot),
    }
  }

  markSaved(header: FrameHeader): void {
    if (this.#headers.get(slotOf(header)) === header) this.#unsaved.delete(slotOf(header))
  }

  /** For a topic that is new, or has been replaced. */
  markAllUnsaved(): void {
    for (const slot of this.#headers.keys()) this.#unsaved.add(slot)
  }

  /** Returns undefined if a better frame is kept instead. */
  #put(frame: Frame, nowMs: number, isSaved: boolean): Omissions | undefined {
    const { version, stepMs, atMs, samples, responses, health, summary } = frame
    if (!this.#accepts(frame, nowMs) || this.#erasesRates(frame)) return undefined
    const slot = slotOf(frame)
    this.brokers.write(slot, atMs, frame.brokers)
    const topics = this.topics.write(slot, atMs, frame.topics)
    const lags = this.lags.write(slot, atMs, frame.lags)
    const isPartial = frame.isPartial || topics.some(isActive)
    const header = { version, stepMs, atMs, samples, responses, health, summary, isPartial }
    this.#headers.set(slot, header)
    if (isSaved) this.#unsaved.delete(slot)
    else this.#unsaved.add(slot)
    if (stepMs === fine.stepMs) this.#rollUp(stepStart(coarse, atMs), nowMs)
    return {
      topics: new Set(topics.map(([name]) => name)),
      groups: new Set(lags.map(([name]) => parseLagName(name).groupId)),
    }
  }

  /**
   * Within one step, the frame with the most responses wins, so a console that is cut off
   * cannot overwrite what another has seen. For different steps the later one wins, unless the
   * stored frame is in the future, as after the clock was set back.
   */
  #accepts(frame: FrameHeader, nowMs: number): boolean {
    const held = this.#headers.get(slotOf(frame))
    if (held === undefined) return true
    if (held.atMs !== frame.atMs) return held.atMs < frame.atMs || held.atMs > nowMs + fine.stepMs
    return (frame.responses - held.responses || frame.samples - held.samples) >= 0
  }

  /** A console's first sample has no rates, and must not replace another console's that has. */
  #erasesRates(frame: Frame): boolean {
    if (frame.stepMs !== fine.stepMs || !this.header(frame)?.responses) return false
    const hasRates = (rows: readonly Row[]) => rows.some(([, records]) => records !== null)
    return !hasRates(frame.topics) && hasRates(this.topics.rows(slotOf(frame)))
  }

  #rollUp(atMs: number, nowMs: number): void {
    const parts = Array.from({ length: coarse.stepMs / fine.stepMs }, (_, index) =>
      this.header({ stepMs: fine.stepMs, atMs: atMs + index * fine.stepMs }),
    ).filter((part) => part !== undefined)
    const measured = parts.filter(({ responses }) => responses > 0)
    const severity = ({ health }: FrameHeader) => healthStates.indexOf(health)
    const header = {
      ...parts.reduce((worst, part) => (severity(part) > severity(worst) ? part : worst)),
      stepMs: coarse.stepMs,
      atMs,
      samples: parts.length,
      responses: measured.length,
      isPartial: parts.some(({ isPartial }) => isPartial),
    }
    if (!this.#accepts(header, nowMs)) return
    const [slot, sources] = [slotOf(header), measured.map(slotOf)]
    for (const table of [this.brokers, this.topics, this.lags]) table.rollUp(slot, sources)
    this.#headers.set(slot, header)
    this.#unsaved.add(slot)
  }

  #markPartial(slots: readonly number[]): void {
    for (const slot of slots) {
      const header = this.#headers.get(slot)
      if (header !== undefined) header.isPartial = true
    }
  }
}
