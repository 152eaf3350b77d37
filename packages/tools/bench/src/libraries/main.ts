/** The load `distant-writes` with `@naru/client`. See protocol.ts for the arguments and output. */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@naru/client'
import { median } from '../bench-stats.ts'
import { type Measurement, recordsFor } from './protocol.ts'

const [addresses = '', topic = '', count, warmUp, valueBytes] = process.argv.slice(4)
const recordOf = recordsFor(topic, Number(valueBytes))
await using client = await connect(addresses)
const producer = client.producer()
for (let index = 0; index < Number(warmUp); index++) await producer.send(recordOf(index))

const startedMs = performance.now()
const cpu = process.cpuUsage()
const times: Promise<number>[] = []
for (let index = 0; index < Number(count); index++) {
  await sleep(Math.max(0, startedMs + index * 10 - performance.now()))
  const sentMs = performance.now()
  times.push(producer.send(recordOf(index)).then(() => performance.now() - sentMs))
}
const medianMs = median(await Promise.all(times))
const { user, system } = process.cpuUsage(cpu)
const measurement: Measurement = {
  records: times.length,
  seconds: (performance.now() - startedMs) / 1000,
  cpuSeconds: (user + system) / 1e6,
  medianMs,
}
process.stdout.write(JSON.stringify(measurement))
