import * as naru from '@naru/sql'
import { CaseRegistry } from '../../../packages/tools/conformance/src/sql/registry.ts'
import { startTime } from './data.ts'

export interface PlannedScript {
  readonly catalog: naru.Catalog
  readonly compiled: readonly ReturnType<typeof naru.compilePersistentQuery>[]
  readonly sink: naru.Source
  /** The partition count of each topic. */
  readonly counts: ReadonlyMap<string, number>
}

interface PlanningOptions {
  readonly registry?: naru.Environment['registry']
  readonly properties?: Readonly<Record<string, string>>
  /** Runs after the statements, and before the queries start. */
  readonly onPlanned?: () => Promise<void>
}

export const jsonByDefault = {
  'ksql.persistence.default.format.key': 'JSON',
  'ksql.persistence.default.format.value': 'JSON',
}

/**
 * Plans the statements as a server would.
 * @param topics The partition counts of the topics that exist.
 */
export async function planScript(
  script: string,
  topics: Iterable<readonly [string, number]>,
  { registry = new CaseRegistry().client, properties, onPlanned }: PlanningOptions = {},
): Promise<PlannedScript> {
  const counts = new Map(topics)
  const environment = {
    functions: naru.builtInFunctions,
    registry,
    properties: { ...jsonByDefault, ...properties },
    now: () => startTime,
    log() {},
    describeTopic: async (topic: string) =>
      counts.has(topic) ? { partitions: counts.get(topic)!, replicas: 1 } : undefined,
  }
  let catalog = naru.emptyCatalog
  for (const statement of naru.parseScript(script).filter(naru.changesCatalog)) {
    const plan = await naru.planStatement(statement, catalog, environment)
    const { command, createTopic, registerSchemas = [] } = plan
    if (createTopic) counts.set(createTopic.name, createTopic.partitions)
    for (const { subject, schema } of registerSchemas) await registry.register(subject, schema)
    if (command) catalog = naru.applyCommand(catalog, JSON.parse(JSON.stringify(command)))
  }
  await onPlanned?.()
  const queries = [...catalog.queries.values()]
  const compiled = queries.map((each) => naru.compilePersistentQuery(each, environment))
  return { catalog, compiled, sink: queries.at(-1)!.sink!, counts }
}
