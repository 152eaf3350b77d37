import type { TemporaryCluster as Cluster } from '@naru/launcher'
import { CaseEngine } from './case-engine.ts'
import { decodeRecord, encodeRecord, recordMatches } from './case-serde.ts'
import { type Case, type Json, type Numeral, parseExact } from './cases.ts'
import { CaseRegistry } from './registry.ts'
import { responseMatches } from './rest-matching.ts'
import { awaitProcessing, type RestServer, startRestServer } from './rest-server.ts'

export interface RestCase extends Case {
  readonly responses?: readonly Json[]
  readonly inputConditions?: { readonly waitForActivePushQuery?: boolean }
  readonly testPullWithProtoFormat?: boolean
  readonly expectedError?: {
    readonly status?: Numeral
    readonly type?: string
  }
}

/** An error response. */
export class RequestFailure extends Error {
  readonly status: number
  readonly reason: string | undefined
  readonly statementText: string | undefined

  constructor(status: number, body: { message: string; reason?: string; statementText?: string }) {
    super(body.message)
    this.status = status
    this.reason = body.reason
    this.statementText = body.statementText
  }
}

const timeoutMs = 30_000

/** Returns the first mismatch, if any. Throws a `RequestFailure` for a rejected request. */
export async function runRestCase(cluster: Cluster, test: RestCase): Promise<string | undefined> {
  const registry = new CaseRegistry(test.topics)
  await using server = await startRestServer(cluster, registry)
  const run = new RestRun(server, test, registry)
  const responses = await run.execute()
  for (const [index, expected] of (test.responses ?? []).entries()) {
    const actual = responses[index]
    if (!responseMatches(expected, actual))
      return `response ${index} should be ${JSON.stringify(expected)}, is ${JSON.stringify(actual)}`
  }
  return await run.checkOutputs()
}

class RestRun {
  readonly #server: RestServer
  readonly #test: RestCase
  readonly #registry: CaseRegistry
  /** Repeats the statements without a server, to learn the topics and their formats. */
  readonly #shadow: CaseEngine
  readonly #signal = AbortSignal.timeout(timeoutMs)

  constructor(server: RestServer, test: RestCase, registry: CaseRegistry) {
    this.#server = server
    this.#test = test
    this.#registry = registry
    this.#shadow = new CaseEngine(test)
  }

  async execute(): Promise<Json[]> {
    const { statements, inputConditions, testPullWithProtoFormat } = this.#test
    const { admin } = this.#server.client
    await Promise.all(
      this.#shadow.topics
        .entries()
        .map(([name, { partitions }]) => admin.createTopic(name, { partitions })),
    )
    const firstQuery = statements.findIndex((statement) => statement.startsWith('SELECT '))
    const script = statements.slice(0, firstQuery < 0 ? undefined : firstQuery).join('\n')
    const entities = parseExact(await (await this.#post('/ksql', script)).text()) as Json[]
    const responses: Json[] = entities.map((entity) => ({ admin: entity }))
    await this.#shadow.execute(script)
    if (!inputConditions?.waitForActivePushQuery) await this.#produce()
    for (const query of firstQuery < 0 ? [] : statements.slice(firstQuery)) {
      const response = await this.#post('/query', query)
      if (inputConditions?.waitForActivePushQuery) await this.#produce()
      responses.push({ query: parseExact(await response.text()) })
      if (testPullWithProtoFormat) throw new Error('Results in Protobuf are not supported')
    }
    return responses
  }

  async checkOutputs(): Promise<string | undefined> {
    for (const [topic, expected] of Map.groupBy(
      this.#test.outputs ?? [],
      (record) => record.topic,
    )) {
      const options = {
        from: 'earliest',
        untilEnd: true,
      } as const
      const actual = await Array.fromAsync(this.#server.client.consume(topic, options), (record) =>
        decodeRecord({ ...record, timestamp: Number(record.timestamp) }, this.#formatOf(topic)),
      )
      const isMatch = (record: (typeof expected)[number], index: number) =>
        actual[index] && recordMatches(record, actual[index])
      if (actual.length !== expected.length || !expected.every(isMatch)) {
        return `${topic} should hold ${JSON.stringify(expected)}, holds ${JSON.stringify(actual)}`
      }
    }
    return undefined
  }

  #formatOf(topic: string) {
    return { ...this.#shadow.formatOf(topic), registry: this.#registry.client }
  }

  async #post(path: string, ksql: string): Promise<Response> {
    const response = await fetch(this.#server.url + path, {
      method: 'POST',
      headers: { 'content-type': 'application/vnd.ksql.v1+json' },
      body: JSON.stringify({ ksql, streamsProperties: this.#test.properties }),
      signal: this.#signal,
    })
    if (response.ok) return response
    throw new RequestFailure(response.status, JSON.parse(await response.text()))
  }

  async #produce(): Promise<void> {
    const { client } = this.#server
    await using producer = client.producer()
    for (const [topic, inputs] of Map.groupBy(this.#test.inputs ?? [], (input) => input.topic)) {
      const records = await Array.fromAsync(inputs, (input) =>
        encodeRecord(input, this.#formatOf(topic)),
      )
      await producer.sendAll(
        records.map((record) => ({ ...record, topic, timestamp: BigInt(record.timestamp) })),
      )
    }
    const applications = await Array.fromAsync(this.#shadow.catalog.queries.keys(), async (id) => {
      const [{ queryDescription }] = JSON.parse(
        await (await this.#post('/ksql', `EXPLAIN \`${id}\`;`)).text(),
      )
      const topics = (queryDescription.sources as string[]).map(
        (name) => this.#shadow.catalog.sources.get(name)?.topic ?? '',
      )
      return { groupId: queryDescription.consumerGroupId as string, topics }
    })
    await awaitProcessing(client, applications, this.#signal)
  }
}
