// Each example of the guide is a program of its own. test/docs/examples.test.ts type-checks them.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { defaultBootstrap } from '@naru/model'
import { expect, it, onTestFinished } from 'vitest'
import { codeBlocksOf, scratchDirectory } from '../docs/programs.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { root } from '../support/sources.ts'

const programs = codeBlocksOf(readFileSync(join(root, 'docs/guides/QUEUES.md'), 'utf8'))

it('the examples of QUEUES.md print what the guide says', async () => {
  await using broker = await BrokerProcess.start()
  using directory = scratchDirectory()
  expect(programs).toHaveLength(3)
  const runs = programs.map(async (program, index) => {
    const file = join(directory.path, `${index}.ts`)
    writeFileSync(file, program.replace(defaultBootstrap, broker.bootstrap))
    const child = spawn(process.execPath, [file])
    onTestFinished(() => void child.kill('SIGKILL'))
    const exited = once(child, 'close')
    let output = ''
    let errors = ''
    child.stdout.on('data', (text) => (output += text))
    child.stderr.on('data', (text) => (errors += text))
    const expected = `${program.match(/(?<=\/\/ prints ).*/g)?.join('\n')}\n`
    await eventually(
      () => `${expected}, got ${output}${errors}`,
      () => output.length >= expected.length || undefined,
    )
    const isEndless = index === 0
    if (isEndless || program.includes('SIGTERM')) child.kill('SIGTERM')
    expect(await exited).toEqual(isEndless ? [null, 'SIGTERM'] : [0, null])
    expect(output).toBe(expected)
    const throws = program.includes('throw new Error')
    expect(errors).toMatch(
      throws ? /^\[naru] handler of group .* for job \w+:\d+@\d+ failed: .*\n {4}at / : /^$/,
    )
  })
  await Promise.all(runs)
})

it("the first worker's process outlives an outage of all brokers", async () => {
  await using broker = await BrokerProcess.start()
  using directory = scratchDirectory()
  const file = join(directory.path, 'worker.ts')
  writeFileSync(file, String(programs[0]).replace(defaultBootstrap, broker.bootstrap))
  const child = spawn(process.execPath, [file])
  onTestFinished(() => void child.kill('SIGKILL'))
  let output = ''
  child.stdout.on('data', (text) => (output += text))
  const printed = (text: string) =>
    eventually(text, () => output.includes(text) || child.exitCode !== null || undefined)
  await printed('ada@example.com')
  await broker.kill()
  await broker.restart()
  await using client = await connect(broker.bootstrap)
  await client.producer().send({ topic: 'emails', value: 'bob@example.com' })
  await printed('bob@example.com')
  expect(child.exitCode).toBeNull()
})
