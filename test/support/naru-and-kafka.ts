/** Runs a client-side suite against a Naru broker and against Apache Kafka. */
import { randomUUID } from 'node:crypto'
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, describe } from 'vitest'
import { BrokerProcess } from './broker-process.ts'
import { smallInternalTopicSettings } from './internal-topics.ts'
import { hasJavaTools } from './java-tools.ts'
import { type RunningBroker, sharedKafka, suiteSettings } from './shared-kafka.ts'

/** Valid in hooks and tests, but not while the suite is being collected. */
export interface BrokerUnderTest {
  readonly bootstrap: string
  readonly client: Client
}

type Suite = (broker: BrokerUnderTest) => void

/** Test files share one Kafka, so their topics, groups and transactional ids need `uniqueName`. */
export function describeOnNaruAndKafka(suite: Suite): void {
  const startNaru = () => BrokerProcess.start([...suiteSettings, ...smallInternalTopicSettings])
  describe('against Naru', () => suite(useBroker(startNaru)))
  describe.skipIf(!hasJavaTools())('against Apache Kafka', () => suite(useBroker(sharedKafka)))
}

export function uniqueName(prefix: string): string {
  return `${prefix}-${randomUUID().slice(0, 8)}`
}

function useBroker(start: () => Promise<RunningBroker>): BrokerUnderTest {
  let broker: RunningBroker
  let client: Client
  beforeAll(async () => {
    broker = await start()
    client = await connect(broker.bootstrap)
  })
  afterAll(async () => {
    await client?.destroy()
    await broker?.[Symbol.asyncDispose]()
  })
  return {
    get bootstrap() {
      return broker.bootstrap
    },
    get client() {
      return client
    },
  }
}
