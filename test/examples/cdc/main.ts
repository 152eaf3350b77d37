/** Runs examples/cdc with local processes in place of containers. Usage: main.ts [MAX-ROWS] */
import { readFileSync } from 'node:fs'
import { startCluster } from '@naru/testing'
import { runScenario } from '../../../examples/cdc/scenario.ts'
import { runExample, untilExit } from '../../../examples/support/example.ts'
import { startPostgres } from '../../connectors/servers/postgres.ts'

const maxRows = Number(process.argv[2] ?? Infinity)
const tailLines = 40

await runExample(async () => {
  const [postgres, cluster] = await Promise.all([
    untilExit(startPostgres()),
    untilExit(startCluster({ brokers: 3 })),
  ])
  const worker = await cluster.startService('connect')
  const { user, password, host, port } = postgres.connection
  const url = `postgresql://${user}:${password}@${host}:${port}/postgres`
  const servers = {
    connect: worker.url,
    postgres: { fromHost: url, fromWorker: url },
    killBroker: () => cluster.kill(1),
  }
  await runScenario(servers, maxRows).catch((error) => {
    for (const { logFile } of [...cluster.brokers, worker])
      console.error(readFileSync(logFile, 'utf8').split('\n').slice(-tailLines).join('\n'))
    throw error
  })
})
