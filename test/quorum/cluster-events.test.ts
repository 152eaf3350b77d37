// `naru events` reads the cluster's timeline from any voter, and survives the failure of the
// controller or of the serving broker.

import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { naru, startNaru } from '../support/naru.ts'
import { leaderOf } from '../support/replicated-topic.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import type { TestCluster } from '../support/test-cluster.ts'

interface EventItem {
  readonly index: string
  readonly time: string
  readonly event: string
  readonly subject: string
  readonly text: string
  readonly cause: string
  readonly details: Readonly<Record<string, unknown>>
}

async function startGrpcCluster(size = 3): Promise<TestCluster> {
  const cluster = await prepareCluster({ size })
  await cluster.enableGrpc()
  await cluster.startAll()
  return cluster
}

async function eventsAt(bootstrap: string, ...args: readonly string[]): Promise<EventItem[]> {
  const { code, stdout, stderr } = await naru([
    ...['events', '-b', bootstrap, '--format', 'json'],
    ...args,
  ])
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  const document = JSON.parse(stdout)
  expect(document).toMatchObject({ apiVersion: 'naru/v1', kind: 'EventList', errors: [] })
  return document.items
}

/** Creates three fully replicated partitions, one led by each broker. */
async function createTopic(cluster: TestCluster, name: string): Promise<void> {
  await using client = await connect(cluster.broker(1).bootstrap)
  await client.admin.createTopic(name, { partitions: 3 })
}

function eventsForNode(events: readonly EventItem[], name: string, nodeId: number): EventItem[] {
  return events.filter(({ event, details }) => event === name && details['nodeId'] === nodeId)
}

/** Excludes quorum elections, which can happen at any time on a busy machine. */
const isBrokerEvent = ({ event }: EventItem) => event !== 'quorumLeaderElected'

it('lists fencing and leader elections in order after the controller is killed', async () => {
  await using cluster = await startGrpcCluster()
  await createTopic(cluster, 'orders')
  const controller = await cluster.controller()
  const survivors = cluster.others(controller)
  const killedMs = Date.now()
  await controller.kill()
  const [survivor] = survivors as [ClusterBroker]
  for (const partition of [0, 1, 2]) await leaderOf(cluster, 'orders', partition)
  const fenced = await eventually('the old controller is fenced', async () => {
    const events = await eventsAt(survivor.bootstrap, '--since', '10m')
    const fenceEvents = eventsForNode(events, 'brokerFenced', controller.id)
    return fenceEvents.length > 0 ? events : undefined
  })
  const [successor, ...subsequent] = fenced.filter(({ time }) => Date.parse(time) >= killedMs)
  expect(successor).toMatchObject({ event: 'quorumLeaderElected', cause: 'election' })
  expect(survivors.map(({ id }) => id)).toContain(successor?.details['nodeId'])
  const after = subsequent.filter(isBrokerEvent)
  const elected = after.filter(({ event }) => event === 'leaderElected')
  // The old controller led one partition and was in the ISR of all three.
  expect(elected).toHaveLength(1)
  const [election] = elected as [EventItem]
  expect(after.map(({ event, subject }) => `${event} ${subject}`)).toEqual([
    `brokerFenced broker ${controller.id}`,
    ...['orders:0', 'orders:1', 'orders:2'].flatMap((name) => [
      ...(name === election.subject ? [`leaderElected ${name}`] : []),
      `isrShrunk ${name}`,
    ]),
  ])
  const { leaderId } = election.details
  expect(survivors.map(({ id }) => id)).toContain(leaderId)
  expect(election.details).toMatchObject({ previousLeaderId: controller.id, leaderEpoch: 1 })
  expect(election.text).toBe(`leader ${leaderId}, previously ${controller.id}, epoch 1`)

  await controller.start()
  const timeline = await eventually('the old controller rejoins every ISR', async () => {
    const events = await eventsAt(survivor.bootstrap)
    const expansions = events.slice(fenced.length).filter(({ event }) => event === 'isrExpanded')
    return expansions.length === 3 ? events : undefined
  })
  expect(timeline.slice(0, fenced.length)).toEqual(fenced)
  const later = timeline.slice(fenced.length).filter(isBrokerEvent)
  expect(later.map(({ event }) => event)).toEqual([
    'brokerRegistered',
    'brokerUnfenced',
    'isrExpanded',
    'isrExpanded',
    'isrExpanded',
  ])
  const indexes = timeline.map(({ index }) => BigInt(index))
  expect(indexes).toEqual(indexes.toSorted((a, b) => (a < b ? -1 : 1)))
  expect(timeline[0]).toMatchObject({ event: 'featureChanged', cause: 'new cluster' })
  const times = timeline.map(({ time }) => Date.parse(time))
  expect(times.every((time) => time > killedMs - 600_000 && time <= Date.now())).toBe(true)

  // Every voter has the same timeline, including the restarted one.
  for (const { bootstrap } of cluster.brokers) {
    await eventually('the same events', async () => {
      // A busy machine may add further events.
      const events = (await eventsAt(bootstrap)).slice(0, timeline.length)
      return JSON.stringify(events) === JSON.stringify(timeline) ? true : undefined
    })
  }
  await cluster.killAll()
  await cluster.startAll()
  const stored = await eventsAt(survivor.bootstrap)
  expect(stored.slice(0, timeline.length)).toEqual(timeline)
  const lines = (await naru(['events', '-b', survivor.bootstrap])).stdout.split('\n')
  expect(lines).toContainEqual(
    expect.stringMatching(
      new RegExp(`^\\d{4}-\\S+Z  broker ${controller.id} {6}fenced \\([^)]+\\)$`),
    ),
  )
})

it('--follow fails over to another voter', async () => {
  await using cluster = await startGrpcCluster()
  const [first, second, third] = cluster.brokers as [ClusterBroker, ClusterBroker, ClusterBroker]
  const args = ['-b', third.bootstrap, '--follow', '--format', 'ndjson']
  const follower = startNaru(['events', ...args])
  await follower.until('"broker 3","text":"unfenced"')
  await createTopic(cluster, 'before')
  await follower.until('"subject":"before"')
  // The CLI connects to the voter with the lowest id first.
  await first.kill()
  await follower.until('"broker 1","text":"fenced"')
  expect((await naru(['topic', 'create', 'after', '-b', second.bootstrap])).code).toBe(0)
  await follower.until('"subject":"after"')
  follower.child.kill('SIGINT')
  const { code, stdout, stderr } = await follower.exited
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  const streamed = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as EventItem)
  const timeline = await eventsAt(second.bootstrap)
  expect(streamed).toEqual(timeline.slice(0, streamed.length))
})

it('reads from a voter when bootstrapped at an observer, and fails if no voter serves gRPC', async () => {
  await using cluster = await startGrpcCluster(1)
  const observer = await cluster.add(4)
  const [port] = (await reservePorts(1)) as [number]
  observer.settings.set('naru.grpc.listeners', `127.0.0.1:${port}`)
  await observer.start()
  const events = await eventsAt(observer.bootstrap)
  expect(eventsForNode(events, 'brokerUnfenced', 4)).toHaveLength(1)
  cluster.broker(1).settings.delete('naru.grpc.listeners')
  await cluster.killAll()
  await cluster.startAll()
  const failure = await naru(['events', '-b', observer.bootstrap])
  expect(failure.code).toBe(1)
  expect(failure.stderr).toContain(
    'Broker 4 is not a quorum voter and stores no events; use one of brokers 1 (NOT_CONTROLLER, 41)',
  )
  // Once promoted to voter, the broker stores new events and reports the gap before them.
  expect((await naru(['quorum', 'add', '4', '-b', observer.bootstrap])).code).toBe(0)
  await createTopic(cluster, 'later')
  const stored = await eventually('the new voter has stored the topic event', async () => {
    const current = await eventsAt(observer.bootstrap)
    return current.some(({ subject: name }) => name === 'later') ? current : undefined
  })
  expect(stored[0]).toMatchObject({
    event: 'eventsMissing',
    text: expect.stringMatching(/^entries \d+ to \d+ are missing: the broker was an observer$/),
  })
})
