import { ConfigError } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { type BrokerConfig, resolveConfig } from '../config/config.ts'
import { planShards } from './shard-layout.ts'

type Values = Readonly<Record<string, string | number>>

const cluster = {
  'node.id': 2,
  'process.roles': 'broker,controller',
  listeners: 'CLIENT://:9092,CONTROLLER://:9093,EXTERNAL://[::1]:19092',
  'advertised.listeners': 'CLIENT://b:9092,EXTERNAL://example.com:30001',
  'controller.quorum.voters': '1@a:9093,2@b:9093,3@c:9093',
  'naru.grpc.listeners': ':9192',
  'naru.http.listeners': ':9392',
  'log.dirs': '/a,/b/',
  'cordoned.log.dirs': '/b/',
  'metadata.log.dir': '/m',
}

function settingsOf(values: Values) {
  return Object.entries(values).map(([name, value]) => ({ name, value: `${value}`, where: 'test' }))
}

function shardsOf(count: number, values: Values = {}): BrokerConfig[] {
  const settings = settingsOf({ 'naru.shards': count, ...values })
  return planShards(resolveConfig(settings)).map(({ overrides }) =>
    resolveConfig([...settings, ...overrides]),
  )
}

function layoutOf(config: BrokerConfig) {
  const { nodeId, listeners, advertised, internal, grpc, logDirs, metadataDir } = config
  return { nodeId, listeners, advertised, internal, grpc, logDirs, metadataDir }
}

it('keeps the identity, addresses, directories and vote of the host for shard 0', () => {
  const host = resolveConfig(settingsOf(cluster))
  const [first] = shardsOf(4, cluster) as [BrokerConfig]
  expect(layoutOf(first)).toEqual(layoutOf(host))
  expect(first.quorum).toEqual(host.quorum)
  expect(first.get('process.roles')).toEqual(['broker', 'controller'])
})

it('derives the id, ports and directories of a later shard, which is no voter', () => {
  const shard = shardsOf(4, cluster)[3] as BrokerConfig
  expect(shard).toMatchObject({
    nodeId: 30_002,
    hostId: 'host-2',
    shardId: 3,
    listeners: [
      { listener: 'CLIENT', host: '', port: 9122 },
      { listener: 'EXTERNAL', host: '::1', port: 19_122 },
    ],
    advertised: [
      { host: 'b', port: 9122 },
      { host: 'example.com', port: 30_031 },
    ],
    internal: { listen: { host: '', port: 9123 }, advertised: { host: 'b', port: 9123 } },
    grpc: { listen: { host: '', port: 9222 } },
    logDirs: ['/a/shard.3', '/b/shard.3'],
    cordonedLogDirs: ['/b/shard.3'],
    metadataDir: '/m/shard.3',
  })
  expect(shard.get('process.roles')).toEqual(['broker'])
})

it('shifts the gRPC port of another network', () => {
  const [, shard] = shardsOf(2, {
    ...cluster,
    'naru.grpc.listeners': ':9192,EXTERNAL://:9592',
    'naru.grpc.advertised.listeners': 'b:9192,EXTERNAL://example.com:30002',
  })
  expect(shard?.grpc?.named).toMatchObject([
    { listen: { port: 9602 }, advertised: { host: 'example.com', port: 30_012 } },
  ])
})

it('joins the shards of a single host through loopback, with its advertised name', () => {
  const [first, second] = shardsOf(2, { listeners: 'PLAINTEXT://0.0.0.0:9092', 'log.dir': '/d' })
  const address = { host: 'localhost', port: 9292 }
  expect(first).toMatchObject({ internal: { listen: address }, quorum: { isStandalone: true } })
  expect(second).toMatchObject({
    quorum: { isStandalone: false, bootstrapServers: [address] },
    advertised: [{ host: 'localhost', port: 9102 }],
    logDirs: ['/d/shard.1'],
  })
})

it('divides the budgets of the host, but not the reserve of its disks', () => {
  const values = { 'max.connections': 1_000, 'naru.log.dir.reserved.bytes': '1GiB' }
  for (const shard of shardsOf(4, values)) {
    expect(shard.get('queued.max.request.bytes')).toBe(64 << 20)
    expect(shard.get('log.cleaner.dedupe.buffer.size')).toBe(32 << 20)
    expect(shard.get('max.connections')).toBe(250)
    expect(shard.isSet('max.connection.creation.rate')).toBe(false)
    expect(shard.get('naru.log.dir.reserved.bytes')).toBe(2 ** 30)
  }
})

it('never gives two shards an id, a port or a directory, and keeps them when the count changes', async () => {
  const port = fc.integer({ min: 65_400, max: 65_535 })
  const layouts = fc.record({
    ports: fc.uniqueArray(port, { minLength: 4, maxLength: 4 }),
    nodeIds: fc.uniqueArray(fc.nat(9_999), { minLength: 2, maxLength: 2 }),
    stride: fc.integer({ min: 1, max: 12 }),
    count: fc.integer({ min: 3, max: 5 }),
  })
  const property = fc.property(layouts, ({ ports, nodeIds, stride, count }) => {
    const [kafka, grpc, internal, http] = ports
    const host = (nodeId: number, shards: number) =>
      shardsOf(shards, {
        'node.id': nodeId,
        'naru.shard.port.stride': stride,
        'log.dirs': '/d',
        listeners: `PLAINTEXT://:${kafka}`,
        'naru.grpc.listeners': `:${grpc}`,
        'naru.internal.listeners': `:${internal}`,
        'naru.http.listeners': `:${http}`,
      })
    const shifted = (base: number) => Array.from({ length: count }, (_, k) => base + k * stride)
    const needed = [...ports.slice(0, 3).flatMap(shifted), http as number]
    if (new Set(needed).size < needed.length || Math.max(...needed) > 65_535) {
      expect(() => host(1, count)).toThrow(/^Port \d+ /)
      return
    }
    const [a, b] = nodeIds.map((id) => host(id, count)) as [BrokerConfig[], BrokerConfig[]]
    const bound = a.flatMap((each) => [each.listeners[0], each.grpc?.listen, each.internal?.listen])
    expect(new Set([...bound.map((address) => address?.port), http])).toEqual(new Set(needed))
    expect(new Set([...a, ...b].map(({ nodeId }) => nodeId)).size).toBe(2 * count)
    expect(new Set(a.map(({ metadataDir }) => metadataDir)).size).toBe(count)
    expect(host(nodeIds[0] as number, 2).map(layoutOf)).toEqual(a.slice(0, 2).map(layoutOf))
  })
  await fc.assert(property, { numRuns: 40 })
})

it.for<[string, number, Values]>([
  [
    'Port 9292 would belong to the internal listener of shard 0 and to the gRPC listener of shard 10',
    11,
    { 'naru.grpc.listeners': ':9192' },
  ],
  [
    'Port 65540 of the PLAINTEXT listener of shard 1 exceeds 65535',
    2,
    { listeners: 'PLAINTEXT://:65530' },
  ],
  [
    'advertised EXTERNAL listener of shard 0 and to the advertised CLIENT listener of shard 1',
    2,
    { ...cluster, 'advertised.listeners': 'CLIENT://b:30000,EXTERNAL://b:30010' },
  ],
  [
    'internal listener of shard 1 and to voter 2',
    2,
    { 'controller.quorum.voters': '1@a:1,2@a:11' },
  ],
  ['node.id must be < 10000 on a host with shards, got 10000', 2, { 'node.id': 10_000 }],
  ['Shard 1 would have node.id 10001', 2, { 'controller.quorum.voters': '1@a:1,10001@b:1' }],
  [
    'naru.shards must be 1 with process.roles=controller, got 2',
    2,
    {
      'process.roles': 'controller',
      listeners: 'CONTROLLER://:9093',
      'controller.quorum.voters': '1@a:9093',
    },
  ],
  ['must have a fixed port', 2, { 'naru.internal.listeners': 'localhost:0' }],
  ['queued.max.request.bytes must be >= 285212672 for 17 shards, got 268435456', 17, {}],
  ['max.connections must be >= 4 for 4 shards, got 3', 4, { 'max.connections': 3 }],
])('rejects an impossible layout: %s', ([message, count, values]) => {
  expect(() => shardsOf(count, values)).toThrow(ConfigError)
  expect(() => shardsOf(count, values)).toThrow(message)
})

it('suggests a port stride that works', () => {
  const hint = expect.stringMatching(/set naru.shard.port.stride=2$/)
  expect(() => shardsOf(11, cluster)).toThrow(expect.objectContaining({ hint }))
  expect(shardsOf(11, { ...cluster, 'naru.shard.port.stride': 2 })).toHaveLength(11)
})
