/** The topics of the example, and the types of their values. */
import type { Flight } from '@naru/demo/flights'

export const topics = {
  /** `FlightEvent`, by origin. */
  events: 'flight-events',
  /** `Observation`, by origin. */
  features: 'features',
  /** `LabeledObservation`, by origin. */
  training: 'training-set',
  /** `Model`, by name. Compacted. */
  models: 'models',
  /** `Prediction`, by origin. */
  predictions: 'predictions',
}

/** A departure does not have the delay, so no feature can depend on it. */
export type FlightEvent =
  | { type: 'departed'; id: number; time: number; origin: string; distance: number }
  | { type: 'landed'; id: number; time: number; origin: string; delay: number }

/** What is known about a flight when it departs. */
export interface Observation {
  readonly id: number
  readonly time: number
  readonly features: number[]
}

export interface LabeledObservation {
  readonly features: number[]
  readonly delay: number
  /** The time at which the delay became known. */
  readonly time: number
}

export interface Model {
  readonly version: number
  /** All labels of the training set were known before this time. */
  readonly trainedUntil: number
  /** The average label, as a baseline. */
  readonly meanDelay: number
  /** As serialized by `ml-regression-multivariate-linear`. */
  readonly regression: {
    readonly name: 'multivariateLinearRegression'
    readonly weights: number[][]
  }
}

export interface Prediction extends Observation {
  /** `version` and `delay` are null until the first model is published. */
  readonly version: number | null
  readonly delay: number | null
}

export const minuteMs = 60_000
export const hourMs = 60 * minuteMs
export const dayMs = 24 * hourMs

/** The data has no arrival times. This estimate errs on the late side. */
export function landingTime({ time, delay, distance }: Flight): number {
  return time + Math.round(Math.max(delay, 0) * minuteMs + (1 + distance / 400) * hourMs)
}

/** Splits each flight into a departure and a landing, and sorts them by time. */
export function toEvents(flights: readonly Flight[]): FlightEvent[] {
  return flights
    .flatMap((flight): FlightEvent[] => {
      const { id, time, origin, distance, delay } = flight
      return [
        { type: 'departed', id, time, origin, distance },
        { type: 'landed', id, time: landingTime(flight), origin, delay },
      ]
    })
    .sort((a, b) => a.time - b.time || a.type.localeCompare(b.type))
}
