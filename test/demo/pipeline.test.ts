import { expect, it } from 'vitest'
import { corrupt, runUseCase } from '../support/use-case.ts'

const command = ['demo', 'pipeline']

// test/packaging/install.test.ts has the run without a mismatch.
it('naru demo pipeline survives a broker kill, and exits with 1 for a changed value', async () => {
  const node = corrupt('stringify', '"value":{"delay":66,', '"value":{"delay":67,')
  const result = await runUseCase([...command, '--format', 'json'], { node })
  expect(result, result.stderr).toMatchObject({ code: 1, leftovers: [] })
  expect(result.stderr).toMatch(/ is .*, expected /)
  expect(JSON.parse(result.stdout).items).toMatchObject([
    { flights: 20_000, lateFlights: 4551, states: 51 },
  ])
})

it('naru demo pipeline leaves nothing behind after Ctrl-C', async () => {
  const result = await runUseCase(command, { interruptAt: 'deployed 3 queries' })
  expect(result, result.stderr).toMatchObject({ code: 130, leftovers: [] })
})
