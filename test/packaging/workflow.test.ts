import { globSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { fromConda } from '../connectors/servers/install.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'

it('actionlint accepts the GitHub workflows', async () => {
  const workflows = globSync(join(root, '.github/workflows/*.yml'))
  expect(workflows).not.toEqual([])
  const prefix = await fromConda('actionlint=1.7.12')
  expect(await run(join(prefix, 'bin/actionlint'), workflows)).toBe('')
})
