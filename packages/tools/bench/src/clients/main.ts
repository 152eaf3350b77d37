/** Runs one workload, given as a JSON argument, and prints its measurement. */
import { randomBytes, randomUUID } from 'node:crypto'
import type { Driver, Measurement, Workload } from './driver.ts'
import { driverOf } from './kafkajs-api.ts'

const drivers = {
  naru: () => import('./naru.ts'),
  'naru-kafkajs': async () => ({ driver: driverOf(await import('@naru/kafkajs')) }),
  kafkajs: async () => ({ driver: driverOf((await import('kafkajs')).default) }),
  confluent: () => import('./confluent.ts'),
  platformatic: () => import('./platformatic.ts'),
}
/** The share of the records that is processed beforehand, to warm up the JIT compiler. */
const warmUpShare = 0.25
const keyCount = 1024

function startMeasurement(records: number): () => Measurement {
  const startMs = performance.now()
  const startUsage = process.cpuUsage()
  return () => {
    const { user, system } = process.cpuUsage(startUsage)
    return {
      recordsPerS: (records * 1e3) / (performance.now() - startMs),
      recordsPerCpuS: (records * 1e6) / (user + system),
    }
  }
}

async function produce(driver: Driver, workload: Workload): Promise<Measurement> {
  const { topic, records, batch, size } = workload
  const value = randomBytes(size)
  const keys = Array.from({ length: keyCount }, (_, index) => Buffer.from(`key-${index}`))
  const producer = await driver.producer(workload)
  const send = async (count: number) => {
    for (let sent = 0; sent < count;) {
      const messages = []
      while (messages.length < batch && sent < count)
        messages.push({ topic, key: keys[sent++ % keyCount] as Buffer, value })
      await producer.send(messages)
    }
  }
  await send(records * warmUpShare)
  const stop = startMeasurement(records)
  await send(records)
  const measurement = stop()
  await producer.close()
  return measurement
}

/** Measures from the first record on, which excludes joining the group. */
async function consume(driver: Driver, workload: Workload, records: number): Promise<Measurement> {
  const done = new AbortController()
  let stop: (() => Measurement) | undefined
  let remaining = records
  const onValue = (value: Buffer | null) => {
    stop ??= startMeasurement(records)
    if (value?.length !== workload.size)
      throw new Error(`Expected ${workload.size} bytes, got ${value?.length}`)
    if (--remaining === 0) done.abort(stop())
  }
  await driver.consume(workload, `naru-bench-${randomUUID()}`, onValue, done.signal)
  return done.signal.reason
}

async function measure(workload: Workload): Promise<Measurement> {
  const { driver } = await drivers[workload.client]()
  if (workload.operation === 'produce') return produce(driver, workload)
  await consume(driver, workload, Math.ceil(workload.records * warmUpShare))
  return consume(driver, workload, workload.records)
}

const measurement = await measure(JSON.parse(process.argv[2] ?? ''))
// A library may leave timers behind.
process.stdout.write(JSON.stringify(measurement), () => process.exit())
