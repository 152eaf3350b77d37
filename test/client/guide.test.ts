// Type-checks and runs the examples of the client guide and reference as one program.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { defaultBootstrap } from '@naru/model'
import { expect, it, onTestFinished } from 'vitest'
import { programOf } from '../docs/programs.ts'
import { describeOnNaruAndKafka, uniqueName } from '../support/naru-and-kafka.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'

const program = ['docs/guides/CLIENT.md', 'docs/reference/CLIENT.md'].map(programOf).join('\n')

/** Writes a project inside the repository, where its imports resolve. */
function createProject(code: string): string {
  const directory = mkdtempSync(join(root, '.client-guide-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  writeFileSync(join(directory, 'main.ts'), code)
  writeFileSync(
    join(directory, 'tsconfig.json'),
    JSON.stringify({ extends: '../tsconfig.json', include: ['main.ts'] }),
  )
  return directory
}

it('the examples compile', async () => {
  expect(await run(join(root, 'node_modules/.bin/tsc'), ['-p', createProject(program)])).toBe('')
})

describeOnNaruAndKafka((broker) => {
  it('the examples print what the guide says, and exit', async () => {
    const code = program
      .replaceAll(defaultBootstrap, broker.bootstrap)
      .replaceAll('shop', uniqueName('shop'))
    const output = await run(process.execPath, [join(createProject(code), 'main.ts')])
    expect(output.trimEnd().split('\n')).toEqual(program.match(/(?<=\/\/ prints ).*/g))
  })
})
