/** Checks the predictions against a batch computation, and measures their quality. */
import type { Flight } from '@naru/demo/flights'
import { ExampleError, verify } from '../support/example.ts'
import { hourMs, landingTime, type Model, type Prediction } from './events.ts'

interface Run {
  readonly flights: readonly Flight[]
  readonly predictions: ReadonlyMap<number, Prediction>
  readonly models: ReadonlyMap<number, Model>
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0)
const mean = (values: readonly number[]) => sum(values) / values.length

/** Each flight's features, from only the flights that had landed before it departed. */
function batchFeatures(flights: readonly Flight[]): Map<number, number[]> {
  const landed = flights
    .map((flight) => ({ ...flight, landedAt: landingTime(flight) }))
    .sort((a, b) => a.landedAt - b.landedAt)
  const byOrigin = Map.groupBy(landed, ({ origin }) => origin)
  const damped = (group: Flight[]) => sum(group.map(({ delay }) => delay)) / (group.length + 2)
  return new Map(
    flights.map(({ id, time, origin, distance }) => {
      const known = (byOrigin.get(origin) ?? [])
        .filter(({ landedAt }) => landedAt < time)
        .slice(-50)
      const recent = known.filter(({ landedAt }) => landedAt >= time - 6 * hourMs)
      const hour = ((time - 5 * hourMs) % (24 * hourMs)) / hourMs
      return [id, [hour, hour * hour, distance, damped(recent), damped(known)]]
    }),
  )
}

function scoredFlights({ flights, predictions, models }: Run) {
  return flights.flatMap((flight) => {
    const { version, features = [], delay: predicted } = predictions.get(flight.id) ?? {}
    const model = models.get(version ?? 0)
    return model === undefined || predicted == null ? [] : { ...flight, features, model, predicted }
  })
}

export function verifyRun(run: Run): void {
  verify(
    `each of ${run.flights.length} departures has the features of a batch computation`,
    new Map(run.predictions.values().map(({ id, features }) => [id, features])),
    batchFeatures(run.flights),
  )
  const scored = scoredFlights(run)
  const versions = new Set(scored.map(({ model }) => model.version))
  if (versions.size < 2)
    throw new ExampleError(`Expected a model swap, got ${versions.size} models`)
  const checks = scored.map(({ id, time, features, model, predicted }) => {
    const terms = [...features, 1].map(
      (x, index) => x * (model.regression.weights[index]?.[0] ?? 0),
    )
    const isExact = Math.abs(sum(terms) - predicted) < 1e-9
    return [id, { isExact, isUnseen: model.trainedUntil <= time }] as const
  })
  verify(
    `${scored.length} predictions follow from ${versions.size} models, each older than the flight`,
    new Map(checks),
    new Map(scored.map(({ id }) => [id, { isExact: true, isUnseen: true }])),
  )
}

/** The baseline predicts the average delay of the same training set for every flight. */
export function printQuality(run: Run): void {
  const scored = scoredFlights(run)
  const riskiest = scored.toSorted((a, b) => b.predicted - a.predicted).slice(0, scored.length / 10)
  const lateShare = (flights: Flight[]) => 100 * mean(flights.map(({ delay }) => +(delay >= 15)))
  const modelErrors = scored.map(({ delay, predicted }) => predicted - delay)
  const baselineErrors = scored.map(({ delay, model }) => model.meanDelay - delay)
  const rms = (errors: number[]) => Math.sqrt(mean(errors.map((error) => error ** 2)))
  const absolute = (errors: number[]) => mean(errors.map(Math.abs))
  const print = (label: string, ...values: number[]) =>
    console.log(label.padEnd(44) + values.map((value) => value.toFixed(1).padStart(10)).join(''))
  console.log(`\n${`On ${scored.length} later, unseen flights`.padEnd(44)}     model  baseline`)
  print('Root mean square error (minutes)', rms(modelErrors), rms(baselineErrors))
  print('Mean absolute error (minutes)', absolute(modelErrors), absolute(baselineErrors))
  print('Late among the 10% ranked riskiest (%)', lateShare(riskiest), lateShare(scored))
}
