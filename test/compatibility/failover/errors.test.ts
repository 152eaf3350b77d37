// Holds every API to its row of `failoverErrors`, in its oldest and its newest version.
import { failoverErrors } from '@naru/protocol'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { coordinatorOf } from '../../support/coordinator.ts'
import { eventually } from '../../support/eventually.ts'
import { TestCluster } from '../../support/test-cluster.ts'
import { LoadGate } from './load-gate.ts'
import { apiNames, type Observed, Prober } from './prober.ts'
import { subject } from './probes.ts'

const settings = {
  'offsets.topic.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

let cluster: TestCluster
let gate: LoadGate
let prober: Prober

beforeAll(async () => {
  cluster = await TestCluster.prepare({ settings })
  gate = new LoadGate(cluster)
  await cluster.startAll()
  prober = await Prober.start(cluster.bootstrap.split(','))
  // Some probes create the groups that others describe.
  await untilAllServed(() => prober.observe())
})
afterEach(() => untilAllServed(() => check(() => cluster.startAll())))
afterAll(async () => {
  await prober?.[Symbol.asyncDispose]()
  await cluster?.[Symbol.asyncDispose]()
})

/** Probes during and after `action`, and fails the test for each error outside of the table. */
async function check(action?: () => unknown): Promise<Observed> {
  const observed = await prober.observe(action)
  const unlisted = apiNames.flatMap((name) => {
    const { errors, additions = [] } = failoverErrors[name]
    const allowed = new Set(['usual', ...errors, ...additions])
    return Array.from(observed[name].difference(allowed), (error) => `${name}: ${error}`)
  })
  expect.soft(unlisted).toEqual([])
  return observed
}

/** Also shows that no probe is rejected as malformed, which would leave its API untested. */
async function untilAllServed(observe: () => Promise<Observed>): Promise<void> {
  const failing = new Map(apiNames.map((name) => [name, '']))
  await eventually(
    () => `the usual results instead of ${[...failing].join('; ')}`,
    async () => {
      const observed = await observe()
      for (const name of failing.keys()) {
        if (observed[name].has('usual')) failing.delete(name)
        else failing.set(name, [...observed[name]].join())
      }
      return failing.size === 0 || undefined
    },
  )
}

async function checkUntilLoading(...names: (keyof Observed)[]): Promise<void> {
  await eventually(`${names} find their coordinators loading`, async () => {
    const observed = await check()
    return names.every((name) => observed[name].has('COORDINATOR_LOAD_IN_PROGRESS')) || undefined
  })
}

it('has a row for every API', () => {
  expect(Object.keys(failoverErrors).sort()).toEqual(apiNames.toSorted())
})

it('returns only listed errors while a leader shuts down and returns', async () => {
  await check(() => cluster.broker(1).stop())
  // The other brokers may learn of the shutdown after the process has ended.
  await eventually('the partition of broker 1 has no leader', async () => {
    return (await check()).metadata.has('LEADER_NOT_AVAILABLE') || undefined
  })
})

it('returns only listed errors while the successor of a killed coordinator loads', async () => {
  const coordinator = await coordinatorOf(cluster, subject)
  gate.close()
  await check(() => coordinator.kill())
  await checkUntilLoading('joinGroup')
  gate.open()
})

it('returns only listed errors while the controller moves', async () => {
  const controller = await cluster.controller()
  await check(() => controller.stop())
})

it('returns only listed errors while a coordinator has no followers and no controller', async () => {
  const others = cluster.others(await coordinatorOf(cluster, subject))
  await Promise.all(others.map((broker) => broker.kill()))
  expect((await check()).createTopics).toContain('REQUEST_TIMED_OUT')
})

it('returns only listed errors while the whole cluster starts and all coordinators load', async () => {
  await cluster.killAll()
  gate.close()
  await check(() => cluster.startAll())
  await checkUntilLoading('joinGroup', 'endTxn', 'describeShareGroupOffsets')
  gate.open()
})
