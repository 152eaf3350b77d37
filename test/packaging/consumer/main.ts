// A user's program. The packaging test copies it to a project that has installed the tarballs.
import assert from 'node:assert/strict'
import { execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { credentials, makeClientConstructor, type ServiceDefinition } from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'
import { connect } from '@naru/client'
import { startCluster } from '@naru/testing'

await using cluster = await startCluster({ brokers: 3, config: { 'log.cleaner.backoff.ms': 100 } })
await using client = await connect(cluster.bootstrap)
await using producer = client.producer({ compression: 'lz4' })

function valuesOf(topic: string): Promise<string[]> {
  const records = client.consume(topic, { from: 'earliest', untilEnd: true })
  return Array.fromAsync(records, ({ value }) => String(value))
}

await test('client produces and consumes', async () => {
  await client.admin.createTopic('orders', { partitions: 1, replicas: 3 })
  await producer.send({ topic: 'orders', value: 'first' })
  assert.deepEqual(await valuesOf('orders'), ['first'])
})

await test('CLI consumes', () => {
  const args = ['consume', 'orders', '-o', 'start', '-n', '1', '-f', '%v', '-b', cluster.bootstrap]
  assert.equal(execFileSync('node_modules/.bin/naru', args, { encoding: 'utf8' }), 'first')
})

await test('console serves its prebuilt pages', async (context) => {
  const service = fork(
    'node_modules/.bin/naru',
    ['console', 'start', '--port=0', '-b', cluster.bootstrap],
    { silent: true },
  )
  context.after(() => service.kill())
  const [{ url }] = await once(service, 'message')
  assert.match(await (await fetch(url)).text(), /assets\/index-.+\.js/)
})

await test('client calls the gRPC API', async () => {
  const { replicas } = await client.admin.partitions.explain({ topic: 'orders', partition: 0 })
  assert.equal(replicas.length, 3)
})

await test('broker serves gRPC reflection', async (context) => {
  const file = '@grpc/reflection/build/proto/grpc/reflection/v1/reflection.proto'
  const name = 'grpc.reflection.v1.ServerReflection'
  const service = loadSync(fileURLToPath(import.meta.resolve(file)))[name] as ServiceDefinition
  const Reflection = makeClientConstructor(service, name)
  const reflection = new Reflection(cluster.broker(1).grpc, credentials.createInsecure())
  context.after(() => reflection.close())
  const stream = reflection['ServerReflectionInfo']!()
  stream.end({ fileContainingSymbol: 'naru.admin.v1.TopicService' })
  const [[response]] = await Promise.all([once(stream, 'data'), once(stream, 'status')])
  assert.match(String(response.fileDescriptorResponse.fileDescriptorProto), /CreateTopic/)
})

// The thread has a low priority, so it can take long to start on a busy machine.
await test('broker compacts in a worker thread', { timeout: 150_000 }, async ({ signal }) => {
  const configs = {
    'cleanup.policy': 'compact',
    'segment.ms': '1',
    'min.cleanable.dirty.ratio': '0',
  }
  await client.admin.createTopic('prices', { partitions: 1, replicas: 3, configs })
  await producer.send({ topic: 'prices', key: 'tea', value: 'old' })
  do {
    await sleep(100, undefined, { signal })
    await producer.send({ topic: 'prices', key: 'tea', value: 'new' })
  } while ((await valuesOf('prices')).includes('old'))
})

await test('producer resumes after leader failover', async () => {
  const { leader } = (await client.admin.describeTopic('orders')).partitions[0]!
  await cluster.kill(leader)
  await producer.send({ topic: 'orders', value: 'second' })
  await cluster.restart(leader)
  assert.deepEqual(await valuesOf('orders'), ['first', 'second'])
})
