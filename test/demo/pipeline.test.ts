// The README and test/packaging/install.test.ts run this demo to its end.
import { expect, it } from 'vitest'
import { runUseCase } from '../support/use-case.ts'

it('naru demo pipeline leaves nothing behind after Ctrl-C', async () => {
  const result = await runUseCase(['demo', 'pipeline', '--temporary'], {
    interruptAt: 'deployed 3 queries',
  })
  expect(result, result.stderr).toMatchObject({ code: 130, leftovers: [] })
})
