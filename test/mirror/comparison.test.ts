// What a mirror learns by comparing its clusters, and what that costs the source.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, connect } from '@naru/client'
import { type Cluster, startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  commitOffset,
  createMirror,
  fastCoordinators,
  joinGroup,
  startWorker,
  untilCaughtUp,
  untilCommitted,
  untilStatus,
} from '../support/mirrors.ts'
import { naru } from '../support/naru.ts'
import { callJson, type ServiceProcess } from '../support/service-process.ts'

const resources = new AsyncDisposableStack()
const poll = { timeout: 60_000 }
let sourceCluster: Cluster
let targetCluster: Cluster
let source: Client
let target: Client

beforeAll(async () => {
  const start = async () => resources.use(await startCluster({ config: fastCoordinators }))
  ;[sourceCluster, targetCluster] = await Promise.all([start(), start()])
  source = resources.use(await connect(sourceCluster.bootstrap))
  target = resources.use(await connect(targetCluster.bootstrap))
}, 120_000)
afterAll(() => resources.disposeAsync())

/** Creates a topic with three records, and a group of the same name at offset 1. */
async function createApplication(topic: string): Promise<void> {
  await source.admin.createTopic(topic, { partitions: 1 })
  await source.producer().sendAll(['a', 'b', 'c'].map((value) => ({ topic, value })))
  await commitOffset(source, topic, topic, 1n)
}

/** The requests that the source has served, except for the long polls of the copier. */
async function sourceRequests(): Promise<number> {
  // A broker reuses a page of metrics for a second.
  await sleep(1500)
  const page = await (await fetch(`http://${sourceCluster.broker(1).http}/metrics`)).text()
  const samples = page.matchAll(/^naru_requests_total\{protocol="kafka",api="(?!Fetch").* (\d+)$/gm)
  return samples.reduce((sum, [, count]) => sum + Number(count), 0)
}

/** NaN if the worker has no such sample. */
async function metric(worker: ServiceProcess, name: string, mirror: string): Promise<number> {
  const page = await (await fetch(`${worker.url}/metrics`)).text()
  return Number(page.match(`naru_mirror_${name}\\{mirror="${mirror}"\\} (.*)`)?.[1])
}

it('sends the source as many requests for 40 topics and groups as for 2', async () => {
  await using worker = await startWorker(targetCluster.bootstrap, ['sync.interval.ms=1h'])
  const request = { name: 'many', source: sourceCluster.bootstrap, include: ['acls', 'quotas'] }
  await createMirror(worker, { ...request, topics: ['app-*'] })
  await untilStatus(worker, 'many', ({ lag }) => lag === 0)
  // A change of the definition starts a pass, and its response is a status.
  const passAndStatus = () => callJson(worker, 'POST /mirrors/many/add', { topics: ['app-*'] })
  const requestsWithNew = async (count: number) => {
    const names = Array.from({ length: count }, (_, i) => `app-${count}-${i}`)
    await Promise.all(names.map(createApplication))
    await passAndStatus()
    await untilCaughtUp(worker, 'many')
    const before = await sourceRequests()
    await passAndStatus()
    for (const name of names) await untilCommitted(target, name, name, 1n)
    return (await sourceRequests()) - before
  }
  const few = await requestsWithNew(2)
  expect(few).toBeGreaterThan(0)
  // The client repeats a slow request on another connection.
  expect(await requestsWithNew(38)).toBeLessThan(few + 10)
  await callJson(worker, 'POST /mirrors/many/remove', { topics: ['app-*'] })
})

it('reports writes to the source after a promotion, also in a new partition', async () => {
  await using worker = await startWorker(targetCluster.bootstrap)
  await createApplication('late')
  await createMirror(worker, { name: 'late', source: sourceCluster.bootstrap, topics: ['late'] })
  await untilCaughtUp(worker, 'late')
  await callJson(worker, 'POST /mirrors/late/promote', { topics: [] })
  await target.producer().send({ topic: 'late', value: 'local' })
  expect(await callJson(worker, 'GET /mirrors/late')).toMatchObject({
    topics: [{ state: 'promoted', lag: 0 }],
    warnings: [],
  })
  expect(await metric(worker, 'offset_age_seconds', 'late')).toBeNaN()

  await source.admin.createPartitions('late', 2)
  await source.admin.describeTopic('late')
  await source
    .producer()
    .sendAll([0, 1].map((partition) => ({ topic: 'late', partition, value: 'v' })))
  await expect.poll(() => metric(worker, 'late_writes', 'late'), poll).toBe(2)
  const { stdout, stderr } = await naru(['mirror', 'status', 'late', '--url', worker.url])
  expect(stdout).toMatch(/promoted +2/)
  expect(stderr).toContain('Topic late is promoted, but the source has 2 offsets')
})

it('rejects a preserving mirror of its own cluster', async () => {
  await using worker = await startWorker(targetCluster.bootstrap)
  const request = { name: 'self', source: targetCluster.bootstrap, topics: ['self'] }
  expect((await callJson(worker, 'POST /mirrors', request)).message).toContain('own cluster')
})

it('warns about extra partitions of a copy, late writes and a recreated original', async () => {
  await using worker = await startWorker(targetCluster.bootstrap)
  const topic = 'drift'
  const promote = async () =>
    (await callJson(worker, 'POST /mirrors/drift/promote', { topics: [] })).warnings.join()
  await createApplication(topic)
  await createMirror(worker, { name: topic, source: sourceCluster.bootstrap, topics: [topic] })
  await untilCaughtUp(worker, topic)
  await target.admin.createPartitions(topic, 3)
  expect(await promote()).toContain('3 partitions on the target, but 1 on the source')
  await source.producer().send({ topic, value: 'late' })
  expect(await promote()).toContain('1 offset that the target lacks')
  await source.admin.deleteTopic(topic)
  await createApplication(topic)
  const { warnings } = await callJson(worker, 'GET /mirrors/drift')
  expect(warnings.join()).toContain('records in a new topic of that name')
})

it('knows the age of offsets after losing both the source and the worker', async () => {
  await createApplication('orders')
  await commitOffset(source, 'trial', 'orders', 1n)
  const createdAtMs = Date.now()
  {
    await using first = await startWorker(targetCluster.bootstrap)
    await createMirror(first, { name: 'dr', source: sourceCluster.bootstrap, topics: ['orders'] })
    await untilCommitted(target, 'trial', 'orders', 1n)
    // A member on the target keeps the next commit of its group from being copied.
    await using _member = await joinGroup(target, 'trial')
    await commitOffset(source, 'trial', 'orders', 2n)
    await untilStatus(first, 'dr', ({ groupStatuses: [orders, trial] }) => {
      return (trial?.offsetAgeMs ?? 0) > (orders?.offsetAgeMs ?? Infinity)
    })
    const { stdout } = await naru(['mirror', 'status', 'dr', '--groups', '--url', first.url])
    expect(stdout).toMatch(/dr +trial +consumer +0 +1 +\d+ m?s ago/)
    await first.terminate('SIGTERM')
  }
  await sourceCluster.kill(1)
  const lostAtMs = Date.now()
  await using worker = await startWorker(targetCluster.bootstrap)
  const minAgeMs = Date.now() - lostAtMs
  const { groupStatuses, ...status } = await callJson(worker, 'GET /mirrors/dr')
  expect(status).toMatchObject({ lag: null, error: expect.any(String) })
  expect(status.topics[0].partitions).toMatchObject([{ position: 3, sourceEnd: null, lag: null }])
  const [orders, trial] = groupStatuses
  expect(orders).toMatchObject({ group: 'orders', sourceMembers: null, targetMembers: 0 })
  expect(orders.offsetAgeMs).toBeGreaterThanOrEqual(minAgeMs)
  expect(trial.offsetAgeMs).toBeGreaterThan(orders.offsetAgeMs)
  expect(trial.offsetAgeMs).toBeLessThan(Date.now() - createdAtMs)
  for (const name of ['lag_seconds', 'offset_age_seconds'])
    expect(await metric(worker, name, 'dr')).toBeGreaterThanOrEqual(minAgeMs / 1000)
})
