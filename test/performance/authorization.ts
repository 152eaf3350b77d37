/**
 * Measures the cost of 10,000 ACLs, and how closely quotas hold.
 * Usage: node test/performance/authorization.ts acls|quotas [seconds] [rounds]
 */
import { readFileSync } from 'node:fs'
import { type Acl, connect } from '@naru/client'
import { standardAuthorizer } from '@naru/model'
import { apis, type ResponseOf } from '@naru/protocol'
import { BrokerProcess } from '../support/broker-process.ts'
import { GrpcStub } from '../support/grpc-stub.ts'
import { batch, fetch, produce } from '../support/requests.ts'
import { WireClient } from '../support/wire-client.ts'

const [scenario, seconds = '5', rounds = '4'] = process.argv.slice(2)
const topic = 'team-500.orders'
const value = 'x'.repeat(1_000)

await (scenario === 'quotas' ? measureQuotas() : measureAcls())

/** One record per request, where the cost per request weighs most. */
async function measureAcls(): Promise<void> {
  await using open = await BrokerProcess.start()
  await using secured = await BrokerProcess.start([
    `authorizer.class.name=${standardAuthorizer}`,
    'allow.everyone.if.no.acl.found=true',
  ])
  for (const broker of [open, secured]) {
    await using client = await connect(broker.bootstrap)
    await client.admin.createTopic(topic, { partitions: 1 })
    if (broker === secured)
      await client.admin.acls.create(Array.from({ length: 10_000 }, (_, i) => aclOf(i)))
  }
  const request = produce([{ topic, records: batch([value]) }], { acks: 1 })
  for (let round = 0; round < Number(rounds); round++) {
    for (const [name, broker] of Object.entries({
      'no authorizer': open,
      '10,000 ACLs': secured,
    })) {
      const before = cpuMicrosOf(broker.pid)
      const rate = await perSecond(
        50,
        wireLoop(broker, async (wire) =>
          Number(isWritten(await wire.request(apis.produce, 9, request))),
        ),
      )
      const micros = (cpuMicrosOf(broker.pid) - before) / (rate * Number(seconds))
      console.log(`${name}: ${Math.round(rate)} requests/s, ${micros.toFixed(1)} µs of CPU each`)
    }
  }
}

/** Ten principals for each of 1,000 patterns, half of which are prefixes. */
function aclOf(index: number): Acl {
  const team = index % 1_000
  return {
    resourceType: 'TOPIC',
    resourceName: `team-${team}.${team % 2 === 0 ? '' : 'orders'}`,
    patternType: team % 2 === 0 ? 'PREFIXED' : 'LITERAL',
    principal: index < 1_000 ? 'User:ANONYMOUS' : `User:user-${index}`,
    host: '*',
    operation: 'WRITE',
    permission: 'ALLOW',
  }
}

/** The wire clients ignore the throttle time, so the broker alone enforces the quota. */
async function measureQuotas(): Promise<void> {
  const quota = 1_000_000
  await using broker = await BrokerProcess.start(['naru.grpc.listeners=127.0.0.1:0'])
  await using client = await connect(broker.bootstrap)
  using producerStub = new GrpcStub(broker.grpcAddress, 'ProducerService')
  using consumerStub = new GrpcStub(broker.grpcAddress, 'ConsumerService')
  await client.admin.createTopic(topic, { partitions: 1 })
  await client.admin.quotas.alter(
    { user: null },
    { producer_byte_rate: quota, consumer_byte_rate: quota },
  )
  const bytes = 20 * value.length
  const records = Array.from({ length: 20 }, () => ({ value: Buffer.from(value) }))
  const write = produce([{ topic, records: batch(Array(20).fill(value)) }])
  const read = fetch([{ topic, partitionMaxBytes: bytes }])
  const producer = client.producer()
  const workloads = {
    'Kafka produce, raw': wireLoop(broker, (wire) =>
      wire.request(apis.produce, 9, write).then(() => bytes),
    ),
    'Kafka fetch, raw': wireLoop(broker, (wire) =>
      wire.request(apis.fetch, 12, read).then(() => bytes),
    ),
    'Kafka produce, client': () =>
      producer.send({ topic, value: value.repeat(20) }).then(() => bytes),
    'gRPC produce': () => producerStub.call('Produce', { topic, records }).then(() => bytes),
    'gRPC fetch': () =>
      consumerStub
        .call('Fetch', { topic, offset: 0, maxBytes: bytes })
        .then((response) => (response['records'] as unknown[]).length * value.length),
  }
  for (const [name, step] of Object.entries(workloads)) {
    // Uses up the burst.
    await perSecond(4, step, 2)
    console.log(`${name}: ${((100 * (await perSecond(4, step))) / quota).toFixed(1)}% of the quota`)
  }
}

type Step = (worker: number) => Promise<number>

function wireLoop({ bootstrap }: BrokerProcess, step: (wire: WireClient) => Promise<number>): Step {
  const wires: WireClient[] = []
  return (worker) => {
    wires[worker] ??= new WireClient(bootstrap)
    return step(wires[worker])
  }
}

/** The sum of the steps' results per second. */
async function perSecond(workers: number, step: Step, duration = Number(seconds)): Promise<number> {
  const startMs = performance.now()
  let total = 0
  const work = async (_: unknown, worker: number) => {
    while (performance.now() < startMs + duration * 1_000) {
      const amount = await step(worker)
      total += amount
    }
  }
  await Promise.all(Array.from({ length: workers }, work))
  return (total * 1_000) / (performance.now() - startMs)
}

function isWritten(response: ResponseOf<typeof apis.produce> | string): boolean {
  return (
    typeof response !== 'string' && response.responses[0]?.partitionResponses[0]?.errorCode === 0
  )
}

/** User and system time, which /proc reports in hundredths of a second. */
function cpuMicrosOf(pid: number): number {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ').slice(13, 15)
  return (Number(user) + Number(system)) * 10_000
}
