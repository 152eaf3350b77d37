import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { computeResults, findMismatches, readResults } from './audit.ts'
import { outputFiles } from './pipeline.ts'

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
  using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-audit-'))
  writeFileSync(join(directory.path, outputFiles.states), states)
  writeFileSync(join(directory.path, outputFiles.lateFlights), lateFlights)
  return findMismatches(readResults(directory.path), expected)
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
