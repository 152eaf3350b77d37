/** Whole programs that import `kafkajs`, in a project where that name leads to `@naru/kafkajs`. */
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { programOf } from '../docs/programs.ts'
import { describeOnNaruAndKafka, uniqueName } from '../support/naru-and-kafka.ts'
import { installProject } from '../support/npm-project.ts'
import { run } from '../support/run.ts'

const project = join(import.meta.dirname, 'nestjs')
const timeoutMs = 240_000

beforeAll(() => installProject(project))

describeOnNaruAndKafka((broker) => {
  it.concurrent('NestJS replies to requests, retries an event, and exits', async () => {
    const args = [join(project, 'main.js'), broker.bootstrap, uniqueName('nest')]
    const output = await run(process.execPath, args, { timeoutMs })
    expect(JSON.parse(output.trimEnd().split('\n').at(-1) ?? '')).toEqual({
      isAlias: true,
      sums: [{ total: 3 }, { total: 7 }],
      stream: [{ n: 1 }, { n: 2 }],
      failure: { status: 'error', message: 'rejected' },
      events: [{ id: 7 }, { id: 7 }],
    })
  })

  it.concurrent('the example of the guide prints what the guide says', async () => {
    const input = programOf('docs/guides/KAFKAJS.md')
      .replace("'kafkajs'", "'@naru/kafkajs'")
      .replace(/localhost:909\d/g, broker.bootstrap)
      .replaceAll('guide-', uniqueName('guide'))
    const output = await run(process.execPath, ['--input-type=module'], { input, timeoutMs })
    expect(output.trimEnd().split('\n')).toEqual(input.match(/(?<=\/\/ prints ).*/g))
  })
})
