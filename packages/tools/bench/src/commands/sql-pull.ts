import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Failure } from '@naru/cli-kit'
import { examples } from '@naru/cli-kit/program'
import { connect } from '@naru/client'
import { launchTemporaryCluster } from '@naru/launcher'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { executable } from '../executable.ts'
import { compareLookups, lookupCommand } from '../lookup-comparison.ts'
import { startServer } from '../server-process.ts'

const keys = Array.from({ length: 20_000 }, (_, index) => `user-${index}`)
const responseEnd = ',"tea",42]}}]\n'
const table = `CREATE SOURCE TABLE users (id STRING PRIMARY KEY, item STRING, total BIGINT)
  WITH (KAFKA_TOPIC='users', VALUE_FORMAT='JSON');`

export const command = lookupCommand('sql-pull')
  .description('compare pull queries by key on a temporary SQL server with a bare Fastify route')
  .addHelpText('after', examples('npm run bench -- sql-pull'))

/** Each request has another key in the text of its statement. */
command.action(async (options) => {
  await using cluster = await launchTemporaryCluster({ executable, brokers: 1 })
  await using client = await connect(cluster.bootstrap)
  await client.admin.createTopic('users', { partitions: 4 })
  await client
    .producer()
    .sendAll(keys.map((key) => ({ topic: 'users', key, value: '{"item":"tea","total":42}' })))
  const settings = [
    `--bootstrap=${cluster.bootstrap}`,
    `--set=state.dir=${join(cluster.directory, 'sql')}`,
    '--set=log.level=warn',
  ]
  await using server = await startServer(
    'sql',
    executable,
    ['sql', 'start', '--port=0', ...settings],
    serviceFlags,
  )
  const post = async (path: string, body: string) => {
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(server.url + path, { method: 'POST', headers, body })
    if (response.ok) return response.text()
    throw new Failure('SERVICE_EXITED', `The SQL server failed: ${await response.text()}`)
  }
  await post('/ksql', JSON.stringify({ ksql: table }))
  const scan = JSON.stringify({ ksql: 'SELECT id FROM users;' })
  while (JSON.parse(await post('/query', scan)).length <= keys.length) await sleep(100)
  const bodies = keys.map((key) =>
    JSON.stringify({ ksql: `SELECT * FROM users WHERE id = '${key}';` }),
  )
  const sample = await post('/query', bodies[0] as string)
  await compareLookups(server, { path: '/query', bodies, responseEnd }, sample, options)
})
