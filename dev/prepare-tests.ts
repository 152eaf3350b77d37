// Usage: node dev/prepare-tests.ts
// Downloads and compiles what the slow tier needs, which then finds it cached.
import { devNull } from 'node:os'
import { join } from 'node:path'
import { pythonTools, shellCheck, staticcheck } from '../test/lint/tools.ts'
import { isPrepared, prepareExamples } from '../test/support/example-programs.ts'
import { setup as downloadKafkaAndFlink } from '../test/support/flink-ready.ts'
import { installProject } from '../test/support/npm-project.ts'
import { hasPythonClients } from '../test/support/python-clients.ts'
import { run } from '../test/support/run.ts'
import { root } from '../test/support/sources.ts'

await prepareExamples()
await hasPythonClients()
for (const install of [pythonTools, shellCheck, staticcheck]) await install()
downloadKafkaAndFlink()
for (const project of ['registry/clients', 'kafkajs/nestjs'])
  await installProject(join(root, 'test', project))
if (isPrepared('go')) {
  const project = join(root, 'test/queues/clients/franz-go')
  await run('go', ['-C', project, 'build', '-o', devNull], { timeoutMs: 900_000 })
}
