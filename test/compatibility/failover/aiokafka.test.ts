// aiokafka raises every error that it does not expect from an API. Faust and FastStream use it.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { ClientProcess } from '../../faults/clients/client-process.ts'
import { coordinatorOf } from '../../support/coordinator.ts'
import { eventually } from '../../support/eventually.ts'
import { smallInternalTopics } from '../../support/internal-topics.ts'
import { hasPythonClients, python } from '../../support/python-clients.ts'
import { batch, create, newTopic, produce } from '../../support/requests.ts'
import { run } from '../../support/run.ts'
import { roundCount } from '../../support/run-length.ts'
import { TestCluster } from '../../support/test-cluster.ts'
import { LoadGate } from './load-gate.ts'

const hasAiokafka = await hasPythonClients()
const rounds = roundCount({ short: 1, extended: 10 })
/** Spans two heartbeats, of which the first only finds that the coordinator has moved. */
const loadMs = 8_000

function startApplication({ bootstrap, directory }: TestCluster) {
  const logFile = join(directory, 'aiokafka.log')
  const script = join(import.meta.dirname, 'aiokafka-app.py')
  const output = { sent: new Set<string>(), received: new Set<string>(), done: new Set<string>() }
  const child = new ClientProcess([python, script, bootstrap, 'events', 'app'], logFile, (line) => {
    const [kind, number = ''] = line.split(' ')
    output[kind as keyof typeof output].add(number)
  })
  const log = () => readFileSync(logFile, 'utf8').slice(-4_000)
  const until = (description: string, isMet: () => boolean) =>
    eventually(
      () => `${description}\n${log()}`,
      () => {
        expect(log()).not.toContain('exited with')
        return isMet() || undefined
      },
    )
  return {
    [Symbol.asyncDispose]: () => child.kill(),
    progress() {
      const { size } = output.received
      return until('more records are consumed', () => output.received.size > size + 20)
    },
    finish() {
      child.send('stop')
      const { sent, received, done } = output
      return until('every record is consumed', () => done.size > 0 && sent.isSubsetOf(received))
    },
  }
}

it.skipIf(!hasAiokafka)(
  'aiokafka consumes every record across restarts and kills of a coordinator that loads slowly',
  async () => {
    await using cluster = await TestCluster.prepare({ settings: smallInternalTopics })
    const gate = new LoadGate(cluster)
    await cluster.startAll()
    const topic = newTopic('events', { numPartitions: 3, replicationFactor: 3 })
    await cluster.broker(1).request(apis.createTopics, 7, create([topic]))
    await using application = startApplication(cluster)
    await application.progress()
    for (let round = 0; round < rounds; round++) {
      for (const fault of ['stop', 'kill'] as const) {
        const coordinator = await coordinatorOf(cluster, 'app')
        gate.close()
        await coordinator[fault]()
        await Promise.all([coordinator.start(), sleep(loadMs)])
        gate.open()
        await application.progress()
      }
    }
    await application.finish()
  },
)

it.skipIf(!hasAiokafka)(
  'aiokafka waits for its committed offset while the coordinator loads',
  async () => {
    await using cluster = await TestCluster.prepare({ size: 1, settings: smallInternalTopics })
    const gate = new LoadGate(cluster)
    const broker = cluster.broker(1)
    await broker.start()
    await broker.request(apis.createTopics, 7, create([newTopic('events')]))
    const script = join(import.meta.dirname, 'aiokafka-position.py')
    const args = [script, cluster.bootstrap, 'events', 'app']
    // Commits offset 0 when it closes.
    await run(python, args)
    await broker.request(
      apis.produce,
      9,
      produce([{ topic: 'events', records: batch(['a', 'b']) }]),
    )
    await broker.stop()
    gate.close()
    await broker.start()

    const lines: string[] = []
    const logFile = join(cluster.directory, 'aiokafka.log')
    const child = new ClientProcess([python, ...args], logFile, (line) => lines.push(line))
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(() => child.kill())
    await child.firstOutput
    await sleep(loadMs)
    gate.open()
    await child.exited
    expect(lines).toEqual(['started', '0'])
  },
)
