import { expect, it } from 'vitest'
import { corrupt, runUseCase } from '../support/use-case.ts'

const command = ['demo', 'pipeline']

it('naru demo pipeline writes exact results despite a broker kill', async () => {
  const result = await runUseCase([...command, '--format', 'json'])
  expect(result, result.stderr).toMatchObject({ code: 0, leftovers: [] })
  expect(JSON.parse(result.stdout).items).toMatchObject([
    { flights: 20_000, lateFlights: 4551, states: 51, mismatches: 0 },
  ])
})

it('naru demo pipeline exits with 1 if a value changes on the way', async () => {
  const node = corrupt('stringify', '"value":{"delay":66,', '"value":{"delay":67,')
  const result = await runUseCase(command, { node })
  expect(result, result.stderr).toMatchObject({ code: 1, leftovers: [] })
  expect(result.stderr).toMatch(/ is .*, expected /)
})

it('naru demo pipeline leaves nothing behind after Ctrl-C', async () => {
  const result = await runUseCase(command, { interruptAt: 'deployed 3 queries' })
  expect(result, result.stderr).toMatchObject({ code: 130, leftovers: [] })
})
