import { serdes } from '@naru/client'
import type { SchemaRegistryClient } from '@naru/serdes'
import { TopologyTestDriver } from '@naru/streams'
import { applyCommand, emptyCatalog, type PersistentQuery } from '../catalog/catalog.ts'
import { compilePersistentQuery } from '../engine/compile-query.ts'
import type { StatementPlan, TopicInfo } from '../engine/plan.ts'
import { changesCatalog, planStatement } from '../engine/plan-statement.ts'
import { SqlError } from '../errors.ts'
import { builtInFunctions } from '../functions/built-in.ts'
import { parseScript } from '../parser/parse.ts'
import { type Semantics, semanticsKey } from '../semantics.ts'
import { type FailurePolicy, failurePolicyKey } from '../topology/failure-policy.ts'
import type { ProcessingLogEntry } from '../topology/runtime.ts'

/** A topic, a key and a value as JSON, and a timestamp. */
export type Input = readonly [topic: string, key: unknown, value: unknown, timestamp?: number]

/** Plans statements against topics that all have one partition, unless `topics` says otherwise. */
export class TestEngine {
  catalog = emptyCatalog
  /** Starts queries as an earlier release has stored them. */
  storedAs: Partial<PersistentQuery> = {}
  readonly log: ProcessingLogEntry[] = []
  readonly topics = new Map<string, TopicInfo | undefined>()
  readonly runtime = {
    functions: builtInFunctions,
    properties: {
      'ksql.persistence.default.format.key': 'JSON',
      'ksql.persistence.default.format.value': 'JSON',
    },
    registry: undefined as SchemaRegistryClient | undefined,
    now: () => 1000,
    log: (entry: ProcessingLogEntry) => void this.log.push(entry),
    describeTopic: async (name: string) =>
      this.topics.has(name) ? this.topics.get(name) : { partitions: 1, replicas: 1 },
  }

  static async of(script: string): Promise<TestEngine> {
    const engine = new TestEngine()
    await engine.execute(script)
    return engine
  }

  /** Applies to later statements, as `SET` does. */
  setSemantics(semantics: Semantics): void {
    Object.assign(this.runtime.properties, { [semanticsKey]: semantics })
  }

  /** Applies to later statements, as `SET` does. */
  setFailurePolicy(policy: FailurePolicy | ''): void {
    Object.assign(this.runtime.properties, { [failurePolicyKey]: policy })
  }

  /** Returns the plan of the last statement. */
  async execute(script: string): Promise<StatementPlan | undefined> {
    let plan: StatementPlan | undefined
    for (const statement of parseScript(script).filter(changesCatalog)) {
      plan = await planStatement(statement, this.catalog, this.runtime)
      if (plan.command)
        this.catalog = applyCommand(this.catalog, JSON.parse(JSON.stringify(plan.command)))
    }
    return plan
  }

  async rejection(script: string): Promise<SqlError> {
    const outcome = await this.execute(script).catch((error) => error)
    if (outcome instanceof SqlError) return outcome
    throw new Error(`Expected a SqlError, got ${outcome}`, { cause: outcome })
  }

  /** Starts the query of `statement`, and feeds it `inputs`. */
  async start(statement: string, inputs: readonly Input[]) {
    const { queryId = '' } = (await this.execute(statement)) ?? {}
    const query = this.catalog.queries.get(queryId) as PersistentQuery
    const compiled = compilePersistentQuery({ ...query, ...this.storedAs }, this.runtime)
    const driver = new TopologyTestDriver(compiled.topology, {
      onError: compiled.onError,
      onLateRecord: compiled.onLateRecord,
      onDroppedRecord: compiled.onDroppedRecord,
      caching: false,
    })
    await feed(driver, inputs)
    return { ...compiled, query, driver }
  }

  /** The output of a query, as `key value` or `key@windowStart value`. */
  async run(statement: string, inputs: readonly Input[]): Promise<string[]> {
    const { query, driver } = await this.start(statement, inputs)
    using _ = driver
    const { topic = '', window } = query.sink ?? {}
    const keySerde = {
      serialize: () => Buffer.alloc(0),
      deserialize(data: Buffer) {
        if (window === undefined) return data.toString()
        return `${data.subarray(0, window.sizeMs ? -8 : -16)}@${data.readBigInt64BE(data.length - 8)}`
      },
    }
    const records = await driver.output(topic, { keySerde, valueSerde: serdes.string }).read()
    return records.map(({ key, value }) => `${key} ${value}`.replaceAll('"', ''))
  }
}

export async function feed(driver: TopologyTestDriver, inputs: readonly Input[]): Promise<void> {
  for (const [topic, key, value, timestamp = 0] of inputs) {
    await driver.input<unknown>(topic, { keySerde: serdes.json() }).pipe({ key, value, timestamp })
  }
}
