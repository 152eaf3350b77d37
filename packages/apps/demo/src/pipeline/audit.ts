/** Compares the files that the pipeline wrote with a batch computation over its input. */
import { isDeepStrictEqual } from 'node:util'
import type { FlightData } from '../flights.ts'

export interface StateRow {
  readonly STATE: string
  readonly FLIGHTS: number
  readonly LATE: number
  /** The sum in minutes. */
  readonly DELAY: number
}

interface LateFlightRow {
  readonly ID: number
  readonly CITY: string
  readonly DELAY: number
}

export interface Results {
  readonly states: ReadonlyMap<string, StateRow>
  readonly lateFlights: ReadonlyMap<number, LateFlightRow>
}

const lateMinutes = 15

export function computeResults({ flights, airports }: FlightData): Results {
  const byCode = new Map(airports.map((airport) => [airport.iata, airport]))
  const states = new Map<string, StateRow>()
  const lateFlights = new Map<number, LateFlightRow>()
  for (const { id, origin, delay } of flights) {
    const airport = byCode.get(origin)
    if (airport === undefined) continue
    const isLate = delay >= lateMinutes
    if (isLate) lateFlights.set(id, { ID: id, CITY: airport.city, DELAY: delay })
    const { FLIGHTS = 0, LATE = 0, DELAY = 0 } = states.get(airport.state) ?? {}
    states.set(airport.state, {
      STATE: airport.state,
      FLIGHTS: FLIGHTS + 1,
      LATE: LATE + Number(isLate),
      DELAY: DELAY + delay,
    })
  }
  return { states, lateFlights }
}

/** The last line of a key counts: a table emits updates, and the file sink is at least once. */
export function parseResults(statesText: string, lateFlightsText: string): Results {
  const states = parseRows<StateRow>(statesText)
  const lateFlights = parseRows<LateFlightRow>(lateFlightsText)
  return {
    states: new Map(states.map((row) => [row.STATE, row])),
    lateFlights: new Map(lateFlights.map((row) => [row.ID, row])),
  }
}

export function countFlights({ states }: Results): number {
  return states.values().reduce((sum, { FLIGHTS }) => sum + FLIGHTS, 0)
}

/** Describes each row that is missing, unexpected or different. */
export function findMismatches(actual: Results, expected: Results): string[] {
  return [
    ...compare('state', actual.states, expected.states),
    ...compare('flight', actual.lateFlights, expected.lateFlights),
  ]
}

function compare<Key>(
  noun: string,
  actual: ReadonlyMap<Key, object>,
  expected: ReadonlyMap<Key, object>,
): string[] {
  const show = (row?: object) => JSON.stringify(row) ?? 'absent'
  return [...new Set([...expected.keys(), ...actual.keys()])]
    .filter((key) => !isDeepStrictEqual(actual.get(key), expected.get(key)))
    .map((key) => `${noun} ${key} is ${show(actual.get(key))}, expected ${show(expected.get(key))}`)
}

function parseRows<Row>(text: string): Row[] {
  const lines = text.split('\n')
  // The text after the last newline is still being written.
  return lines.slice(0, -1).map((line) => JSON.parse(line))
}
