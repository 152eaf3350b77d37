// A controller that resumes after a pause does not know that it was replaced, and must not commit
// anything.

import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { CreateTopicsWorkload } from '../support/create-topics-workload.ts'
import { auditCreations } from '../support/creation-audit.ts'
import { eventually } from '../support/eventually.ts'
import { startCluster } from '../support/reported-cluster.ts'
import { create, newTopic } from '../support/requests.ts'
import { WireClient } from '../support/wire-client.ts'

const pausedMs = 10_000
const version = 7

it('replaces a paused controller and fences its stale writes', async () => {
  await using cluster = await startCluster()
  const oldController = await cluster.controller()
  const others = cluster.others(oldController)
  // Requests forwarded to the old controller must complete long before this timeout.
  await using workload = new CreateTopicsWorkload(others, { requestTimeoutMs: 20_000 })
  await workload.waitForMore(20)
  await using staleClient = new WireClient(oldController.bootstrap)
  const topics = [newTopic('contested'), newTopic('late')]
  await staleClient.request(apis.metadata, 12, { ...metadataDefaults, topics: [] })

  const pausedAtMs = performance.now()
  await oldController.pause()
  const newController = await cluster.controller({ among: others, timeoutMs: 10_000 })
  const electedMs = performance.now() - pausedAtMs
  const acknowledgedMs = await workload.acknowledgedAfter(pausedAtMs, 10_000)
  // This request waits in the socket buffer of the stale controller.
  await staleClient.send(apis.createTopics, version, create(topics))
  const created = await newController.request(
    apis.createTopics,
    version,
    create([newTopic('contested')]),
  )
  expect(created?.topics[0]?.errorCode).toBe(0)
  await eventually(
    'the pause has elapsed',
    () => performance.now() > pausedAtMs + pausedMs || undefined,
  )
  await oldController.resume()
  console.log(
    `controller paused: election after ${Math.round(electedMs)} ms, next creation after ${Math.round(acknowledgedMs)} ms`,
  )

  const response = await staleClient.receive(apis.createTopics, version)
  if (typeof response === 'string')
    throw new Error(`The connection to the old controller was ${response}`)
  const [contested, uncontested] = response.topics
  expect(contested?.errorCode).not.toBe(0)
  await eventually('the old controller becomes a follower', async () => {
    return (await cluster.controllerSeenBy(oldController)) === newController.id || undefined
  })
  await workload.waitForMore(20)
  const creations = [...(await workload.stop())]
  const atMs = performance.now()
  const isCreated = uncontested?.errorCode === 0
  creations.push(
    acknowledged('contested', created?.topics[0]?.topicId, atMs),
    isCreated
      ? acknowledged('late', uncontested.topicId, atMs)
      : { name: 'late', requestedMs: atMs, outcome: { kind: 'unknown' } },
  )
  expect(await auditCreations(cluster, creations)).toEqual([])
})

const metadataDefaults = {
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
}

function acknowledged(name: string, topicId: string | undefined, atMs: number) {
  const outcome = { kind: 'acknowledged', topicId: topicId ?? '', atMs } as const
  return { name, requestedMs: atMs, outcome }
}
