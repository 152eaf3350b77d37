/** Java and librdkafka producers and consumers with default timeouts, and their progress. */
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { python } from '../../support/python-clients.ts'
import type { OperationLine } from '../checker/operation-log.ts'
import { ClientProcess, type Command } from '../clients/client-process.ts'
import { compileJava, javaCommand } from '../clients/clients.ts'
import type { OperationRecorder } from '../operation-recorder.ts'
import { largePacketBytes } from './gray-faults.ts'
import { assignments, bootstrap, sasl, topic } from './secured-cluster.ts'

export const libraries = ['java', 'librdkafka'] as const
export const producers = libraries.map((library) => `${library}-producer`)
export const consumers = libraries.map((library) => `${library}-consumer`)

const recordsPerSecond = 10 * assignments.length

/** An acknowledged send, or a poll, which has no duration. */
interface Operation {
  readonly client: string
  readonly partition: number
  readonly beginMs: number
  readonly endMs: number
}

export class DefaultClients implements AsyncDisposable {
  /** The number of sends that a producer gave up. */
  failedSends = 0
  readonly #recorder: OperationRecorder
  readonly #producers: ClientProcess[] = []
  readonly #consumers: ClientProcess[] = []
  readonly #operations: Operation[] = []
  /** By client and partition: when the latest operation began. */
  readonly #latestMs = new Map<string, number>()

  constructor(recorder: OperationRecorder) {
    this.#recorder = recorder
  }

  /** Each client's stderr goes to `client-NAME.log` in `directory`. */
  async start(caFile: string, directory: string): Promise<void> {
    const programs = await prepare(caFile)
    const start = (program: Command, client: string, args: readonly string[]) =>
      new ClientProcess(
        [...program, bootstrap, topic, client, ...args],
        join(directory, `client-${client}.log`),
        (line) => this.#add(JSON.parse(line) as OperationLine),
      )
    const load = [String(recordsPerSecond), String(largePacketBytes)]
    for (const library of libraries) {
      const { writer, reader, configs } = programs[library]
      const security = [
        'security.protocol=SASL_SSL',
        `sasl.mechanism=${sasl.mechanism}`,
        ...configs,
      ]
      this.#producers.push(start(writer, `${library}-producer`, [...load, ...security]))
      this.#consumers.push(start(reader, `${library}-consumer`, security))
    }
  }

  /** The `client/partition` keys with no successful operation that began after `ms`. */
  stalledSince(ms: number): string[] {
    return [...producers, ...consumers]
      .flatMap((client) => assignments.map(({ partition }) => `${client}/${partition}`))
      .filter((key) => (this.#latestMs.get(key) ?? 0) <= ms)
  }

  /** The longest time within a period in which a client completed nothing on some partition. */
  longestStallMs(client: string, fromMs: number, toMs: number): number {
    const previousMs = assignments.map(() => fromMs)
    let longestMs = 0
    for (const { client: name, partition, endMs } of this.#operations) {
      if (name !== client || endMs < fromMs || endMs > toMs) continue
      longestMs = Math.max(longestMs, endMs - (previousMs[partition] as number))
      previousMs[partition] = endMs
    }
    return Math.max(longestMs, toMs - Math.min(...previousMs))
  }

  /** The median latency of the acknowledged sends that a producer began within a period. */
  medianLatencyMs(producer: string, fromMs: number, toMs: number): number | undefined {
    const latencies = this.#operations
      .filter(({ client, beginMs }) => client === producer && beginMs >= fromMs && beginMs < toMs)
      .map(({ beginMs, endMs }) => endMs - beginMs)
    return latencies.sort((a, b) => a - b)[latencies.length >> 1]
  }

  /** Resolves once every send has a result. */
  stopProducers(): Promise<unknown> {
    return Promise.all(this.#producers.map((client) => client.finish()))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#producers, ...this.#consumers].map((client) => client.kill()))
  }

  #add(line: OperationLine): void {
    this.#recorder.add(line)
    if (line.kind === 'poll') this.#record({ ...line, beginMs: line.endMs })
    if (line.kind !== 'send') return
    if (line.result === 'acknowledged') this.#record(line)
    else this.failedSends++
  }

  #record({ client, partition, beginMs, endMs }: Operation): void {
    this.#operations.push({ client, partition, beginMs, endMs })
    this.#latestMs.set(`${client}/${partition}`, beginMs)
  }
}

/** By library: the programs, and the configs with which they trust the brokers and log in. */
async function prepare(caFile: string) {
  const classes = await compileJava(['IdempotentWriter', 'AssignedReader'], join(tmpdir(), 'java'))
  const script = (name: string): Command => [python, join(import.meta.dirname, '../clients', name)]
  const { username, password } = sasl
  const loginModule = 'org.apache.kafka.common.security.scram.ScramLoginModule'
  return {
    java: {
      writer: javaCommand('IdempotentWriter', [classes]),
      reader: javaCommand('AssignedReader', [classes]),
      configs: [
        'ssl.truststore.type=PEM',
        `ssl.truststore.location=${caFile}`,
        `sasl.jaas.config=${loginModule} required username="${username}" password="${password}";`,
      ],
    },
    librdkafka: {
      writer: script('librdkafka-writer.py'),
      reader: script('librdkafka-reader.py'),
      configs: [
        `ssl.ca.location=${caFile}`,
        `sasl.username=${username}`,
        `sasl.password=${password}`,
      ],
    },
  }
}
