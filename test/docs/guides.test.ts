// Runs the guides whose examples form one program, and compares its output with their comments.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { defaultBootstrap } from '@naru/model'
import { startCluster } from '@naru/testing'
import { expect, it, onTestFinished } from 'vitest'
import { commandsOf, runCommands, runConsoleExamples } from '../support/guide-examples.ts'
import { run } from '../support/run.ts'
import { programOf, programOfSection, programsOf, scratchDirectory } from './programs.ts'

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

it('the revenue program of STREAMS.md writes the totals that the guide shows', async () => {
  const [page, section] = ['docs/guides/STREAMS.md', 'Compute hourly revenue']
  await using cluster = await startCluster()
  using directory = scratchDirectory()
  const env = { ...process.env, NARU_BOOTSTRAP: cluster.bootstrap, INIT_CWD: directory.path }
  await runCommands(commandsOf(page, 'Run it'), { env })

  const program = programOfSection(page, section).replace(defaultBootstrap, cluster.bootstrap)
  writeFileSync(join(directory.path, 'revenue.ts'), program)
  const child = spawn(process.execPath, ['revenue.ts'], { cwd: directory.path, stdio: 'inherit' })
  onTestFinished(() => void child.kill('SIGKILL'))
  const exit = once(child, 'exit')
  await runConsoleExamples(page, env, { section })
  child.kill('SIGINT')
  expect(await exit).toEqual([0, null])
})
