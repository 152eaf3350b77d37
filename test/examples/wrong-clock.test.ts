// The Python and Go libraries leave timestamps to the broker, so they must avoid one that refuses.
import { createInterface } from 'node:readline'
import { apis } from '@naru/protocol'
import { expect, it, onTestFinished } from 'vitest'
import { isPrepared, startExample } from '../support/example-programs.ts'
import { enableHttp, waitForProbe } from '../support/probes.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { create, newTopic } from '../support/requests.ts'
import { controlClock, dayMs, setSkew } from '../support/skewed-clock.ts'

const languages = (['python', 'go'] as const).filter(isPrepared)

it.skipIf(languages.length === 0)('keeps writing, whichever broker has a wrong clock', async () => {
  await using cluster = await prepareCluster({ settings: { 'broker.session.timeout.ms': '10000' } })
  await enableHttp(cluster.brokers)
  const addresses = (await cluster.enableGrpc()).join(',')
  for (const broker of cluster.brokers) controlClock(broker)
  await cluster.startAll()
  const writers = []
  for (const topic of languages) {
    const created = newTopic(topic, { numPartitions: 1, replicationFactor: 3 })
    await cluster.broker(1).request(apis.createTopics, 7, create([created]))
    const child = startExample(topic, ['produce', topic], addresses)
    onTestFinished(() => void child.kill('SIGKILL'))
    writers.push({ topic, child, lines: createInterface(child.stdout)[Symbol.asyncIterator]() })
  }

  for (const [offset, broker] of [...cluster.brokers, ...cluster.brokers].entries()) {
    await setSkew(broker, -8 * dayMs)
    for (const { topic, child, lines } of writers) {
      child.stdin.write('order\n')
      expect((await lines.next()).value).toBe(`${topic}/0@${offset}`)
    }
    await waitForProbe(broker, '/healthz/ready', 503)
    await setSkew(broker, 0)
    await waitForProbe(broker, '/healthz/ready')
  }
})
