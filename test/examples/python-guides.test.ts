// Follows the pages that teach the gRPC API with Python. Local processes replace the containers.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { exampleEnvironment, isPrepared } from '../support/example-programs.ts'
import { naru } from '../support/naru.ts'
import { root } from '../support/sources.ts'

let cluster: Awaited<ReturnType<typeof startCluster>>

/** Starts the program that `page` asks its reader to save as `file`. */
function startProgram(page: string, file: string) {
  const [, code = ''] = new RegExp(`\`${file}\`:\n\n\`{3}python\n(.*?)\`{3}`, 's').exec(page) ?? []
  const addresses = cluster.brokers.map(({ grpc }) => grpc).join()
  const program = code.replace('localhost:9192,localhost:9193,localhost:9194', addresses)
  const child = spawn('python', ['-c', program], { env: exampleEnvironment('') })
  onTestFinished(() => void child.kill('SIGKILL'))
  const closed = once(child, 'close')
  let output = ''
  let errors = ''
  child.stdout.on('data', (text) => (output += text))
  child.stderr.on('data', (text) => (errors += text))
  const lines = () => output.split('\n').slice(0, -1)
  return {
    lines,
    interrupt: () => child.kill('SIGINT'),
    untilLines: (count: number) =>
      eventually(
        () => `${count} lines from ${file}, got ${output}${errors}`,
        () => lines().length >= count || undefined,
      ),
    expectSuccess: async () => expect(await closed, errors).toEqual([0, null]),
  }
}

async function cli(command = ''): Promise<string> {
  const env = { NARU_BOOTSTRAP: cluster.bootstrap }
  const { code, stdout, stderr } = await naru(command.split(' '), { env, timeoutMs: 120_000 })
  expect(code, stderr).toBe(0)
  return stdout
}

describe.skipIf(!isPrepared('python'))('the Python programs', () => {
  beforeAll(async () => {
    cluster = await startCluster({ brokers: 3 })
  })

  afterAll(() => cluster?.close())

  it('of the gRPC guide produce, consume, and resume where the group stopped', async () => {
    const page = readFileSync(join(root, 'docs/guides/GRPC.md'), 'utf8')
    const runs = [...page.matchAll(/^\$ python (\S+)\n([^$`]*)/gm)]
    expect(runs).toHaveLength(4)
    for (const [, file = '', output = ''] of runs) {
      const expected = output.trim().split('\n')
      const program = startProgram(page, file)
      await program.untilLines(expected.length)
      if (file === 'consume.py') {
        // An interrupt within the loop's body would leave the last record unprocessed.
        await eventually('the commit', async () => (await hasNoLag('printers')) || undefined)
        program.interrupt()
      }
      await program.expectSuccess()
      expect(program.lines()).toEqual(expected)
    }
  })

  it('of the failover tutorial store each record once although the leader is killed', async () => {
    const page = readFileSync(join(root, 'docs/tutorials/FAILOVER.md'), 'utf8')
    const commands = page.match(/(?<=docker compose exec console naru ).*/g) ?? []
    expect(commands).toHaveLength(4)
    const [create, describeBefore, describeAfter, awaitHealth] = commands
    const leaderIn = (description: string) => Number(/^ +0 +(\d)/m.exec(description)?.[1])
    const shapeOf = (text: string) => text.replace(/ id \S+|\d/g, '')

    expect(page).toContain(await cli(create))
    const description = await cli(describeBefore)
    expect(shapeOf(page)).toContain(shapeOf(description))
    const leader = leaderIn(description)
    const program = startProgram(page, 'failover.py')
    await program.untilLines(2)

    await cluster.kill(leader)
    await program.untilLines(program.lines().length + 3)
    expect([1, 2, 3].filter((id) => id !== leader)).toContain(leaderIn(await cli(describeAfter)))
    program.interrupt()
    await program.expectSuccess()
    const count = program.lines().length - 1
    expect(program.lines().at(-1)).toBe(`All ${count} records are stored once, in order`)

    await cluster.restart(leader)
    await cli(awaitHealth)
  })
})

async function hasNoLag(groupId: string): Promise<boolean> {
  await using client = await connect(cluster.bootstrap)
  const [partition] = await client.admin.groups.lag(groupId)
  return partition?.lag === 0n
}
