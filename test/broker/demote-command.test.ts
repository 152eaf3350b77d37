// `naru broker demote` and `naru broker reinstate`, and what the health checks show in between.
import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { httpAddress, startScrapedCluster, valuesOf } from '../support/scraped-cluster.ts'

async function probe(broker: ClusterBroker, name: string) {
  const response = await fetch(`http://${httpAddress(broker)}/healthz/${name}`)
  return { code: response.status, ...((await response.json()) as { reasons: string[] }) }
}

it('demotes the controller under a producer, across a restart, and reinstates it', async () => {
  await using cluster = await startScrapedCluster({
    settings: { 'naru.grpc.listeners': '127.0.0.1:0' },
  })
  await using client = await connect(cluster.bootstrap)
  const { admin } = client
  const broker = await cluster.controller()
  const { id } = broker
  const [other, third] = cluster.others(broker) as [ClusterBroker, ClusterBroker]
  const run = (line: string) => naru([...line.split(' '), '--bootstrap', cluster.bootstrap])
  const create = (topic: string, replicas: number[]) =>
    admin.createTopic(topic, { assignments: [{ partition: 0, replicas }] })
  const awaitIsr = (size: number) =>
    eventually(`the ISR has ${size} members`, async () =>
      (await admin.partitions.list(['orders'])).find(({ isr }) => isr.length === size),
    )
  await create('orders', [id, other.id, third.id])
  await create('single', [id])
  await create('elsewhere', [other.id])

  await using producer = client.producer()
  const offsets: bigint[] = []
  const demotion = run(`broker demote ${id}`)
  for (let isDone = false; !isDone;) {
    const write = producer.send({ topic: 'orders', value: 'x' })
    isDone = await Promise.race([demotion.then(() => true), write.then(() => false)])
    offsets.push((await write).offset)
  }
  expect(offsets).toEqual(offsets.map((_, index) => BigInt(index)))
  expect(await demotion).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(`demoted broker ${id}, which leads 1 partition`),
    stderr: expect.stringContaining('still leads single:0: there is no other replica'),
  })
  expect(await cluster.controller()).not.toBe(broker)
  expect(await awaitIsr(2)).toMatchObject({ leader: other.id, isr: [other.id, third.id] })

  const reason = `roker ${id} is demoted (operator)`
  const health = await run('cluster health')
  expect(health).toMatchObject({ code: 10, stdout: expect.stringContaining(reason) })
  expect(health.stdout).toContain(`(orders:0), without demoted broker ${id}`)
  expect((await run('broker list')).stdout).toMatch(
    new RegExp(`^ *${id} .* demoted .* operator`, 'm'),
  )
  expect((await run('events --kind broker')).stdout).toContain('demoted: operator')
  expect((await run('partition why orders:0')).stdout).toContain('its broker is demoted (operator)')
  expect(await valuesOf(cluster, `naru_broker_demotion{node_id="${id}",reason="operator"`)).toEqual(
    [1],
  )
  const reasons = expect.arrayContaining([expect.stringContaining(reason)])
  expect(await probe(other, 'cluster')).toMatchObject({ code: 503, reasons })
  expect(await probe(other, 'safe-to-stop')).toMatchObject({ code: 503, reasons })
  const elsewhere = { topic: 'elsewhere', partition: 0 }
  await expect(admin.partitions.reassign(elsewhere, [id])).rejects.toThrow('is demoted')
  await expect(admin.cluster.transferLeader(id)).rejects.toThrow('is demoted')
  expect((await run('broker demote 9')).stderr).toContain('broker 9 is not registered')

  await admin.partitions.reassign({ topic: 'single', partition: 0 }, [third.id])
  await expect
    .poll(() => probe(broker, 'safe-to-stop'), { timeout: 30_000 })
    .toMatchObject({ code: 200 })
  expect(await broker.stop()).toBe(0)
  await broker.start()
  expect(await probe(broker, 'caught-up')).toMatchObject({ code: 200, status: 'degraded', reasons })

  const { stdout } = await run(`broker reinstate ${id} --format json`)
  expect(JSON.parse(stdout)).toMatchObject({
    applied: true,
    items: [{ id, demotions: [], leaders: 1, unmoved: [] }],
  })
  expect(await awaitIsr(3)).toMatchObject({ leader: id })
  expect((await run('cluster health --until healthy --timeout 30s')).code).toBe(0)
  expect(await run(`broker reinstate ${other.id}`)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(`^broker ${other.id} is not demoted by an operator`),
  })
}, 180_000)
