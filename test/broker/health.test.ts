// HTTP health probes, from before the quorum forms until a broker fails.
import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import { TestCluster } from '../support/test-cluster.ts'

it('reports liveness, readiness and whether a broker is safe to stop', async () => {
  await using cluster = await TestCluster.prepare()
  const ports = await reservePorts(3)
  for (const [index, broker] of cluster.brokers.entries()) {
    broker.settings.set('naru.http.listeners', `127.0.0.1:${ports[index]}`)
  }
  const [first, second, third] = cluster.brokers as [ClusterBroker, ClusterBroker, ClusterBroker]
  const probe = async ({ id }: ClusterBroker, path: string) => {
    const url = `http://127.0.0.1:${ports[id - 1]}/healthz/${path}`
    const response = await fetch(url).catch(() => undefined)
    if (response === undefined) return undefined
    const body = (await response.json()) as { status: string; reasons: string[] }
    return { code: response.status, ...body }
  }
  const waitForStatus = (broker: ClusterBroker, path: string, code: number) =>
    eventually(`broker ${broker.id} responds to ${path} with ${code}`, async () => {
      const response = await probe(broker, path)
      return response?.code === code ? response : undefined
    })

  first.launch()
  expect(await waitForStatus(first, 'live', 200)).toMatchObject({ status: 'starting' })
  expect(await probe(first, 'ready')).toMatchObject({ code: 503, status: 'starting' })
  await cluster.startAll()
  await first.ready()
  for (const broker of cluster.brokers) await waitForStatus(broker, 'ready', 200)

  await using client = await connect(cluster.bootstrap)
  await client.admin.createTopic('orders', { partitions: 3 })
  for (const broker of cluster.brokers) await waitForStatus(broker, 'safe-to-stop', 200)
  await third.kill()
  const { reasons } = await waitForStatus(first, 'safe-to-stop', 503)
  expect(reasons.join()).toContain('orders:0')
  expect(await probe(second, 'ready')).toMatchObject({ code: 200 })
  expect(await probe(second, 'cluster')).toMatchObject({ code: 200 })
  await third.start()
  await waitForStatus(third, 'caught-up', 200)
  await waitForStatus(first, 'safe-to-stop', 200)
})
