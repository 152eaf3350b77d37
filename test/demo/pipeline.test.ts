import { expect, it } from 'vitest'
import { runUseCase, useCaseTimeoutMs } from '../support/use-case.ts'

it('naru demo pipeline writes exact results despite a broker kill', {
  timeout: useCaseTimeoutMs + 10_000,
}, async () => {
  const result = await runUseCase(['demo', 'pipeline', '--format', 'json'])
  expect(result, result.stderr).toMatchObject({ code: 0, leftovers: [] })
  expect(JSON.parse(result.stdout).items).toMatchObject([
    { flights: 20_000, lateFlights: 4551, states: 51, mismatches: 0 },
  ])
})
