import { expect, it } from 'vitest'
import { computeResults, findMismatches, parseResults } from './audit.ts'

const flight = { time: 0, distance: 100, origin: 'AUS', destination: 'SFO' }
const expected = computeResults({
  airports: [{ iata: 'AUS', city: 'Austin', state: 'TX' }],
  flights: [
    { ...flight, id: 0, delay: 14 },
    { ...flight, id: 1, delay: 15 },
  ],
})
const late = '{"ID":1,"CITY":"Austin","DELAY":15}\n'
const texas = (flights: number) => `{"STATE":"TX","FLIGHTS":${flights},"LATE":1,"DELAY":29}\n`

function audit(states: string, lateFlights: string): string[] {
  return findMismatches(parseResults(states, lateFlights), expected)
}

it('accepts earlier updates, repeated lines and an incomplete last line', () => {
  expect(audit(`${texas(1)}${texas(2)}{"STA`, late + late)).toEqual([])
})

it('reports a flight that was counted twice, and one that is missing', () => {
  expect(audit(texas(3), '')).toEqual([
    expect.stringMatching(/^state TX is .*"FLIGHTS":3.*expected .*"FLIGHTS":2/),
    expect.stringMatching(/^flight 1 is absent/),
  ])
})
