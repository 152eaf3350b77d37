// Runs the guides whose examples form one program, and compares its output with their comments.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { defaultBootstrap } from '@naru/model'
import { startCluster } from '@naru/testing'
import { expect, it } from 'vitest'
import { run } from '../support/run.ts'
import { programOf, programsOf, scratchDirectory } from './programs.ts'

async function expectOutput(program: string): Promise<void> {
  using directory = scratchDirectory()
  const file = join(directory.path, 'main.ts')
  writeFileSync(file, program)
  const output = await run(process.execPath, [file], { timeoutMs: 240_000 })
  expect(output.trimEnd().split('\n')).toEqual(program.match(/(?<=\/\/ prints ).*/g))
}

it.each(['reference/DATA-MODEL.md', 'guides/TEST-CLUSTERS.md', 'guides/WRITING-CONNECTORS.md'])(
  'the examples of %s print what the guide says',
  (guide) => expectOutput(programOf(`docs/${guide}`)),
)

it('the examples of STREAMS-DSL.md print what the page says', async () => {
  const programs = programsOf('docs/reference/STREAMS-DSL.md').filter((program) =>
    program.includes('// prints '),
  )
  expect(programs).not.toEqual([])
  for (const program of programs) await expectOutput(program)
})

it('the examples of ADMIN.md print what the guide says', async () => {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  await using cluster = await startCluster({ config })
  await expectOutput(
    programOf('docs/reference/ADMIN.md').replace(defaultBootstrap, cluster.bootstrap),
  )
})

it('the examples of TYPED-TOPICS.md print what the guide says', async () => {
  await using cluster = await startCluster()
  const registry = await cluster.startService('registry')
  await expectOutput(
    programOf('docs/guides/TYPED-TOPICS.md')
      .replace(defaultBootstrap, cluster.bootstrap)
      .replace('http://localhost:8081', registry.url),
  )
})
