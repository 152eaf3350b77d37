// A record that an earlier version has accepted, and that is beyond today's limit.
import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import { GrpcStub } from '../support/grpc-stub.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { entryPointOf, hasGitHistory, releasedCommit } from './installed-commit.ts'

const topic = 'oversized'
const sizes = [1, 133 << 20]

it.runIf(hasGitHistory)('serves a stored record that it would refuse', async () => {
  await using cluster = await prepareCluster({ size: 1 })
  const broker = cluster.brokers[0]!
  const [address] = await cluster.enableGrpc()
  broker.entryPoint = await entryPointOf(releasedCommit)
  await cluster.startAll()
  await using client = await connect(cluster.bootstrap)
  await client.admin.createTopic(topic, { partitions: 1 })
  const producer = client.producer({ compression: 'zstd', bufferMemory: 256 << 20 })
  for (const size of sizes) await producer.send({ topic, value: Buffer.alloc(size) })

  await broker.stop()
  broker.entryPoint = undefined
  await broker.start()
  const records = client.consume(topic, { from: 'earliest', untilEnd: true })
  expect(await Array.fromAsync(records, ({ value }) => value?.length)).toEqual(sizes)
  using stub = new GrpcStub(address!, 'ConsumerService')
  expect((await stub.call('Fetch', { topic }))['nextOffset']).toBe('1')
  await expect(stub.call('Fetch', { topic, offset: 1 })).rejects.toMatchObject({
    details: expect.stringContaining('next batch starts at offset 2'),
  })
})
