/**
 * The applications of a small shop, which a test moves between clusters: those of
 * Applications.java, and the same aggregation in `@naru/streams`.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, type SecurityOptions, serdes } from '@naru/client'
import { KafkaStreams, StreamsBuilder } from '@naru/streams'
import { ClientProcess } from '../../faults/clients/client-process.ts'
import { eventually } from '../../support/eventually.ts'
import { javaOptions, libraries, quickJdkTool } from '../../support/java-tools.ts'
import { recordsIn } from '../../support/mirrors.ts'
import { run } from '../../support/run.ts'

export interface Member {
  readonly group: string
  readonly protocol: 'classic' | 'consumer'
  /** The member stops before the first order with this or a higher number. */
  readonly limit?: number
}

/** How a user logs in to a cluster. */
export interface Login {
  /** The path of its client properties. */
  readonly file: string
  readonly options: SecurityOptions
}

export type KeyValue = readonly [key: string, value: string]

/** The output topic of each stream processor, by application id. */
export const outputs = { totals: 'order-totals', revenue: 'order-revenue' }

const timeoutMs = 120_000

export async function createTopics({ admin }: Client): Promise<void> {
  for (const topic of ['orders', ...Object.values(outputs)])
    await admin.createTopic(topic, { partitions: 3 })
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '2000' }
  await admin.createTopic('accounts', { partitions: 2, configs })
}

export class Estate implements AsyncDisposable {
  /** The orders whose commit the producer has seen acknowledged, on any cluster. */
  readonly committed: number[] = []
  /** The writes to `accounts` of the same transactions. A tombstone has the value `null`. */
  readonly accountWrites: KeyValue[] = []
  /** By the bootstrap servers of each secured cluster. */
  readonly logins = new Map<string, Login>()
  readonly #processed = new Map<string, number[]>()
  readonly #state: KeyValue[] = []
  readonly #done = new Set<string>()
  readonly #directory = mkdtempSync(join(tmpdir(), 'estate-'))
  #java: ClientProcess | undefined
  #streams: KafkaStreams | undefined
  #failure: unknown

  static async create(): Promise<Estate> {
    const estate = new Estate()
    const sources = ['Applications', 'Login', 'ReadTopics'].map(
      (n) => `${import.meta.dirname}/${n}.java`,
    )
    const options = [...quickJdkTool, '-cp', `${libraries}/*`, '-d', estate.#directory]
    await run('javac', [...options, ...sources], { timeoutMs })
    return estate
  }

  /** The `state.dir` of the Java application. */
  get stateDirectory(): string {
    return join(this.#directory, 'java-state')
  }

  /** The orders that a group has processed, in that order, on any cluster. */
  processedBy(group: string): readonly number[] {
    return this.#processed.get(group) ?? []
  }

  /** Orders are numbered from `firstOrder`. */
  async start(bootstrap: string, firstOrder: number, members: readonly Member[]): Promise<void> {
    this.#done.clear()
    this.#failure = undefined
    const groups = members.map(
      ({ group, protocol, limit = 2 ** 31 }) => `${group}:${protocol}:${limit}`,
    )
    const program = ['Applications', bootstrap, this.stateDirectory, String(firstOrder), ...groups]
    const log = join(this.#directory, 'java.log')
    const command = ['java', ...this.#javaOptions(bootstrap), ...program] as const
    this.#java = new ClientProcess(command, log, (line) => this.#record(line))
    void this.#java.exited.then(() => {
      if (this.#done.has('stop')) return
      this.#failure ??= new Error(`The Java applications failed:\n${readFileSync(log, 'utf8')}`)
    })
    this.#streams = revenue(
      bootstrap,
      join(this.#directory, 'node-state'),
      this.logins.get(bootstrap)?.options ?? {},
    )
    this.#streams.on('error', (error) => {
      this.#failure ??= error
    })
    await this.#streams.start()
  }

  /** Like `eventually`, but rejects as soon as an application fails. */
  async until(description: string, isReached: () => boolean | Promise<boolean>): Promise<void> {
    const check = async () => {
      if (this.#failure !== undefined) throw this.#failure
      return (await isReached()) || undefined
    }
    await eventually(description, check, timeoutMs)
  }

  /** Waits until `count` more orders are committed, and have passed both stream processors. */
  async advance(client: Client, count: number): Promise<void> {
    const total = this.committed.length + count
    await this.until(`${total} orders are committed`, () => this.committed.length >= total)
    await this.untilAggregated(client, this.committed.slice(total - count, total))
  }

  async untilAggregated(client: Client, orders: readonly number[]): Promise<void> {
    for (const topic of Object.values(outputs)) {
      await this.until(`${topic} has ${orders.length} orders from ${orders[0]}`, async () => {
        const records = await recordsIn(client, topic)
        const seen = new Set(records.map(({ value }) => Number.parseInt(value, 10)))
        return orders.every((order) => seen.has(order))
      })
    }
  }

  stopProducer(): Promise<void> {
    return this.#call('drain')
  }

  /** The contents of the running Java application's store. */
  async state(): Promise<KeyValue[]> {
    await this.#call('state')
    return this.#state.splice(0)
  }

  /** The committed records of each topic, as the Java consumer reads them. */
  async read(bootstrap: string, topics: readonly string[]): Promise<KeyValue[][]> {
    const args = [...this.#javaOptions(bootstrap), 'ReadTopics', bootstrap, ...topics]
    const rows = (await run('java', args, { timeoutMs })).split('\n').map((row) => row.split('\t'))
    return topics.map((topic) =>
      rows.filter(([name]) => name === topic).map(([, key = '', value = '']) => [key, value]),
    )
  }

  /** Shuts the applications down gracefully. */
  async stop(): Promise<void> {
    await this.#streams?.close()
    await this.#java?.finish()
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Kills the Java applications, in the middle of their transactions. */
  async kill(): Promise<void> {
    await Promise.all([this.#java?.kill(), this.#streams?.close()])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill()
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #javaOptions(bootstrap: string): string[] {
    const login = this.logins.get(bootstrap)
    return [...javaOptions([this.#directory]), ...(login ? [`-Dlogin=${login.file}`] : [])]
  }

  async #call(command: string): Promise<void> {
    this.#java?.send(command)
    await this.until(`the command ${command} is done`, () => this.#done.delete(command))
  }

  #record(line: string): void {
    const [kind, subject = '', first = '', ...rest] = line.split(' ')
    if (kind === 'done') this.#done.add(subject)
    if (kind === 'state') this.#state.push([subject, [first, ...rest].join(' ')])
    if (kind === 'committed') {
      this.committed.push(Number(subject))
      this.accountWrites.push([first, rest.join(' ')])
    }
    if (kind === 'processed') {
      if (!this.#processed.has(subject)) this.#processed.set(subject, [])
      this.#processed.get(subject)?.push(Number(first))
    }
  }
}

function revenue(bootstrap: string, stateDir: string, client: SecurityOptions): KafkaStreams {
  const strings = { keySerde: serdes.string, valueSerde: serdes.string }
  const add = (_digit: string, order: string, total: string) => {
    const [, count = 0, sum = 0] = total.split(' ').map(Number)
    return `${order} ${count + 1} ${sum + Number(order)}`
  }
  const builder = new StreamsBuilder()
  builder
    .stream('orders', strings)
    .groupBy((_key, order) => order.slice(-1), strings)
    .aggregate(() => '0 0 0', add, { store: 'sums', caching: false, ...strings })
    .toStream()
    .to(outputs.revenue, strings)
  return new KafkaStreams(builder.build(), {
    applicationId: 'revenue',
    bootstrap,
    stateDir,
    client,
  })
}
