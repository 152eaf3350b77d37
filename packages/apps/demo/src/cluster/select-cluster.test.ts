import type { ClusterView } from '@naru/client'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import type { RunningCluster } from './demo-cluster.ts'
import { selectCluster } from './select-cluster.ts'

const brokers = [1, 2, 3].map((nodeId) => ({ nodeId, port: 9091 + nodeId }))
const cluster = {
  clusterId: 'local',
  bootstrap: 'localhost:9092',
  listeners: brokers,
  stoppedIds: [],
  services: { console: { url: 'http://localhost:8080' } },
}

/** Each part overrides the fields of a usable cluster. A kind that is omitted is not running. */
function machine({ dev, compose, view }: { dev?: object; compose?: object; view?: object }) {
  const finder = (kind: string, fields?: object) => async () =>
    fields && ({ ...cluster, kind, ...fields } as unknown as RunningCluster)
  return {
    findDevCluster: finder('naru dev', dev),
    findComposeCluster: finder('Docker Compose', compose),
    describeCluster: async () =>
      ({ clusterId: 'local', brokers, ...view }) as unknown as ClusterView,
  }
}

beforeEach(() => {
  for (const name of [
    'NARU_BOOTSTRAP',
    'KAFKA_BOOTSTRAP_SERVERS',
    'NARU_PROFILE',
    'NARU_COMMAND_CONFIG',
  ])
    vi.stubEnv(name, '')
})

afterEach(() => void vi.unstubAllEnvs())

it.each([
  ['naru dev', { dev: {}, compose: {} }],
  ['Docker Compose', { compose: {} }],
])('selects the %s cluster, and names its console', async (kind, state) => {
  const { announcement } = await selectCluster({}, {}, machine(state))
  expect(announcement).toBe(
    `Using the ${kind} cluster at localhost:9092 · console http://localhost:8080\n`,
  )
})

it.each([
  ['no naru dev or Docker Compose cluster was found', {}],
  ['has 1 broker', { dev: {}, view: { brokers: brokers.slice(2) } }],
  ['cluster production responds', { compose: {}, view: { clusterId: 'production' } }],
  ['broker 1, which the demo cannot restart', { dev: { listeners: brokers.slice(1) } }],
  ['is secured', { compose: { isSecure: true } }],
])('falls back to a temporary cluster, unless an address is given: %s', async (reason, state) => {
  expect(await selectCluster({}, {}, machine(state))).toEqual({
    announcement: expect.stringContaining(reason),
  })
  await expect(selectCluster({ bootstrap: 'localhost:9092' }, {}, machine(state))).rejects.toThrow(
    reason,
  )
})

it('rejects another machine in NARU_BOOTSTRAP, unless the cluster is to be temporary', async () => {
  vi.stubEnv('NARU_BOOTSTRAP', 'localhost:9092,kafka.example.com:9092')
  const running = machine({ dev: {} })
  await expect(selectCluster({}, {}, running)).rejects.toThrow('(from NARU_BOOTSTRAP)')
  expect(await selectCluster({ temporary: true }, {}, running)).not.toHaveProperty('running')
})

it('does not start a broker that was decommissioned', async () => {
  const { running } = await selectCluster({}, {}, machine({ dev: { stoppedIds: [1, 4] } }))
  expect(running?.stoppedIds).toEqual([1])
})
