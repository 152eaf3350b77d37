/**
 * The data model of the trends.
 *
 * There are two *tiers*: an hour of 10-second steps, and a day of 5-minute steps that summarize
 * those. Each tier is a ring buffer, in which a new frame overwrites the oldest. Frames are also
 * saved in a compacted topic, to survive a restart.
 */
import { compileParser, type Static, Type } from '@naru/service-kit'
import type { RecordedHealth } from '../trend-types.ts'

export const fine = { stepMs: 10_000, slots: 360, firstSlot: 0 } as const
export const coarse = { stepMs: 300_000, slots: 288, firstSlot: fine.slots } as const
export const slotCount = fine.slots + coarse.slots
export const trendRetentionMs = coarse.stepMs * coarse.slots

export type Tier = typeof fine | typeof coarse

/** The limits of each table. They keep a frame below the default `message.max.bytes`. */
export const maxSeries = 2000
export const maxNameBytes = 256 << 10
export const maxSummaryLength = 500

/** From the best to the worst. */
export const healthStates = [
  'healthy',
  'starting',
  'unknown',
  'degraded',
  'unresponsive',
  'critical',
] as const satisfies readonly RecordedHealth[]

const maxFrameBytes = 1 << 20
const topicName = '[\\w.-]{1,249}'
const quantity = Type.Union([Type.Number({ minimum: 0, maximum: 1e19 }), Type.Null()])
const rates = (pattern: string) =>
  Type.Array(Type.Tuple([Type.String({ pattern }), quantity, quantity]), { maxItems: maxSeries })

const shape = Type.Object({
  version: Type.Literal(1),
  stepMs: Type.Union([Type.Literal(fine.stepMs), Type.Literal(coarse.stepMs)]),
  /** The start of the step. */
  atMs: Type.Integer({ minimum: 0 }),
  samples: Type.Integer({ minimum: 1 }),
  /** The samples to which the cluster has responded. */
  responses: Type.Integer({ minimum: 0 }),
  health: Type.Union(healthStates.map((state) => Type.Literal(state))),
  summary: Type.String({ maxLength: maxSummaryLength }),
  /** Whether a topic with writes is missing from `topics`, for lack of room. */
  isPartial: Type.Boolean(),
  /** Rows of a node id or a topic, with records and bytes per second. Null is unknown. */
  brokers: rates('^\\d{1,10}$'),
  topics: rates(`^${topicName}$`),
  /** Rows of a `lagName`, with the lag. */
  lags: Type.Array(Type.Tuple([Type.String({ pattern: `^${topicName} ` }), quantity]), {
    maxItems: maxSeries,
  }),
})
const parse = compileParser(shape)

export type Row = readonly [name: string, ...values: (number | null)[]]
export type TableName = 'brokers' | 'topics' | 'lags'
export type FrameHeader = Omit<Static<typeof shape>, TableName>
export type Frame = FrameHeader & { readonly [Name in TableName]: readonly Row[] }

/** The first space is the separator, because a topic's name cannot contain one. */
export function lagName(topic: string, groupId: string): string {
  return `${topic} ${groupId}`
}

export function parseLagName(name: string): { topic: string; groupId: string } {
  const space = name.indexOf(' ')
  return { topic: name.slice(0, space), groupId: name.slice(space + 1) }
}

export function stepStart({ stepMs }: Tier, timeMs: number): number {
  return Math.floor(timeMs / stepMs) * stepMs
}

export function slotOf({ stepMs, atMs }: Pick<Frame, 'stepMs' | 'atMs'>): number {
  const { slots, firstSlot } = stepMs === fine.stepMs ? fine : coarse
  return firstSlot + ((atMs / stepMs) % slots)
}

/** The frame of a sample to which the cluster has not responded. */
export function outageFrame(atMs: number): Frame {
  const header = { version: 1, stepMs: fine.stepMs, atMs, samples: 1, responses: 0 } as const
  const summary = 'The cluster did not respond to the console.'
  const tables = { brokers: [], topics: [], lags: [] }
  return { ...header, health: 'unresponsive', summary, isPartial: false, ...tables }
}

/** The key is the slot, so compaction keeps as many frames as the rings have. */
export function encodeFrame(frame: Frame): { key: string; value: string } {
  return { key: String(slotOf(frame)), value: JSON.stringify(frame) }
}

/** Undefined for anything but a valid frame. */
export function decodeFrame(value: Buffer | null): Frame | undefined {
  if (value === null || value.length > maxFrameBytes) return undefined
  try {
    const frame = parse(JSON.parse(value.toString()))
    const { stepMs, atMs, samples, responses } = frame
    const isValid = atMs % stepMs === 0 && responses <= samples && samples <= stepMs / fine.stepMs
    return isValid ? frame : undefined
  } catch {
    return undefined
  }
}
