// Real brokers whose links are the bottleneck, and kcat producers with their default settings:
// acks=all, unlimited pipelining and no idempotence.
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { isInstalled } from '../support/installed.ts'
import { create, newTopic } from '../support/requests.ts'
import { run } from '../support/run.ts'
import { TestCluster } from '../support/test-cluster.ts'

const producerCount = 4
const recordCount = 8_000

it.skipIf(!isInstalled('kcat'))(
  'a bulk load over slow links shrinks no ISR, and stores each record once',
  async () => {
    await using cluster = await TestCluster.start({ hasProxies: true })
    const assignments = Array.from({ length: 48 }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds: [1, 2, 3],
    }))
    const layout = { numPartitions: -1, replicationFactor: -1, assignments }
    await cluster.broker(1).request(apis.createTopics, 7, create([newTopic('bulk', layout)]))
    for (const follower of [2, 3]) cluster.network.throttle(1, follower, 2e6)

    const kcat = ['-b', cluster.bootstrap, '-t', 'bulk']
    const inputs = Array.from({ length: producerCount }, (_, producer) =>
      Array.from({ length: recordCount }, (_, index) => `${producer}-${index}`),
    )
    await Promise.all(
      inputs.map((keys) => {
        const input = keys.map((key) => `${key}:${'x'.repeat(1_000)}\n`).join('')
        return run('kcat', [...kcat, '-P', '-K:'], { input, timeoutMs: 120_000 })
      }),
    )

    const stored = await run('kcat', [...kcat, '-C', '-e', '-q', '-f', '%k\n'])
    expect(stored.trimEnd().split('\n').sort()).toEqual(inputs.flat().sort())
    for (const broker of cluster.brokers) expect(broker.log).not.toContain('partition-isr-changed')
  },
  180_000,
)
