// "Rebuild state after a failover" in docs/guides/MIRRORING.md, with its commands.
import { type Client, connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { expect, it } from 'vitest'
import { commandsOf, runCommands } from '../support/guide-examples.ts'
import { javaArguments } from '../support/java-tools.ts'
import { fastCoordinators, recordsIn, startWorker } from '../support/mirrors.ts'
import { expectExactTotals, ordersIn } from './estate/checks.ts'
import { createTopics, Estate, outputs } from './estate/estate.ts'

const step = (heading: string) => commandsOf('docs/guides/MIRRORING.md', heading)

/** The orders that have a committed output, and that the application would read again. */
async function repeatedOrders(client: Client, applicationId: string, output: string) {
  const offsets = await client.admin.groups.offsets(applicationId)
  const inOrders = offsets.filter(({ topic }) => topic === 'orders')
  const positions = new Map(inOrders.map(({ partition, offset }) => [partition, offset]))
  const done = new Set((await recordsIn(client, output)).map(({ value }) => value.split(' ')[0]))
  return (await recordsIn(client, 'orders')).filter(
    ({ partition, offset, value }) => offset >= (positions.get(partition) ?? 0n) && done.has(value),
  )
}

/** Expects the totals of the `arrived` orders and of those since the failover, and then stops. */
async function expectExact(
  estate: Estate,
  { bootstrap, client }: { bootstrap: string; client: Client },
  arrived: readonly number[],
): Promise<void> {
  await estate.advance(client, 50)
  await estate.stopProducer()
  const orders = [...arrived, ...estate.committed.filter((order) => order >= 2_000_000)]
  await estate.untilAggregated(client, orders)
  await expectExactTotals(estate, bootstrap, orders)
  await estate.stop()
}

it('a rebuild after a forced promotion gives the exact result for the input that has arrived', async () => {
  await using primary = await startCluster({ config: fastCoordinators })
  await using standby = await startCluster({ config: fastCoordinators })
  await using source = await connect(primary.bootstrap)
  await using target = await connect(standby.bootstrap)
  await using estate = await Estate.create()
  await createTopics(source)
  await estate.start(primary.bootstrap, 1_000_000, [])
  await estate.advance(source, 50)
  const mirror = ['mirror.name=dr', `mirror.source=${primary.bootstrap}`, 'mirror.topics=*']
  await using first = await startWorker(standby.bootstrap, mirror)
  for (const group of Object.keys(outputs)) {
    await estate.until(`the standby has offsets of ${group}`, async () =>
      (await target.admin.groups.offsets(group)).some(({ offset }) => offset > 0n),
    )
  }
  // The second worker copies offsets only when it starts, so they fall behind the records.
  await first.terminate('SIGTERM')
  await using worker = await startWorker(standby.bootstrap, ['sync.interval.ms=3600000'])
  await estate.advance(target, 50)
  await estate.advance(target, 150)
  await estate.kill()
  await primary.kill(1)

  const reset = ['java', ...javaArguments('streams-application-reset', [])]
  const shell = {
    env: { PRIMARY: primary.bootstrap, STANDBY: standby.bootstrap, MIRROR_URL: worker.url },
    paths: {
      'kafka-streams-application-reset.sh': reset.map((word) => `'${word}'`).join(' '),
      '/var/lib/kafka-streams': estate.stateDirectory,
    },
  }
  await runCommands(['naru mirror promote dr --force --yes'], shell)
  for (const [applicationId, output] of Object.entries(outputs))
    expect(await repeatedOrders(target, applicationId, output)).not.toEqual([])
  const [arrived = []] = await estate.read(standby.bootstrap, ['orders'])

  await runCommands(step('Rebuild state after a failover'), shell)
  await estate.start(standby.bootstrap, 2_000_000, [])
  await expectExact(estate, { bootstrap: standby.bootstrap, client: target }, ordersIn(arrived))

  await primary.restart(1)
  await using returned = await startWorker(primary.bootstrap)
  const failback = [
    // The test is faster than the sessions of the stopped instances expire.
    'naru group kick totals --all -b $PRIMARY',
    'naru group kick totals --all -b $STANDBY',
    ...step('Fail back after a rebuild'),
    `naru mirror reverse dr --source $STANDBY --yes --url ${returned.url}`,
    `naru mirror status dr --wait --url ${returned.url}`,
    `naru mirror promote dr --yes --url ${returned.url}`,
  ]
  await runCommands(failback, shell)
  await estate.start(primary.bootstrap, 3_000_000, [])
  await expectExact(estate, { bootstrap: primary.bootstrap, client: source }, ordersIn(arrived))
})
