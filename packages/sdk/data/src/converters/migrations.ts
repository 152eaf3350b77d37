/**
 * Registers the schemas of a source whose tables change under it. The database has accepted such a
 * change before any record shows it, so rejecting the schema can only stop the source.
 *
 * An incompatible schema therefore starts a new compatibility group, which is Confluent's notion of
 * a major version. The schema itself is not altered to fit: a default that the table never had
 * would be a wrong value to whoever reads earlier records with it.
 */
import { hash } from 'node:crypto'
import {
  type Schema,
  type SchemaRegistryClient,
  SchemaRegistryError,
  type SubjectVersion,
} from '@naru/serdes'
import { simpleName } from '../formats/names.ts'

const groupProperty = 'naru.compatibility.group'

interface Options {
  readonly normalize?: boolean | undefined
}

/**
 * Resolves with the id of the schema, or of its Protobuf equivalent with stable field numbers. If
 * the subject must not or cannot accept it, rejects with a `SchemaRegistryError` that has no
 * `errorCode`, because it is no fault of one record.
 */
export async function registerMigrated(
  registry: SchemaRegistryClient,
  subject: string,
  generated: Schema,
  options: Options,
): Promise<number> {
  let schema = generated
  if (schema.schemaType === 'PROTOBUF') {
    const known = await unlessMissing(registry.lookup(subject, schema, options))
    if (known !== undefined) return known.id
    schema = await withStableNumbers(registry, subject, schema)
  }
  try {
    return await registry.register(subject, schema, options)
  } catch (error) {
    if (!(error instanceof SchemaRegistryError) || error.status !== 409) throw error
    return startGroup(registry, subject, schema, options, error.message)
  }
}

/** Resolves with undefined if the registry lacks the subject or the schema. */
export async function unlessMissing<T>(request: Promise<T>): Promise<T | undefined> {
  try {
    return await request
  } catch (error) {
    if (error instanceof SchemaRegistryError && error.status === 404) return undefined
    throw error
  }
}

async function withStableNumbers(
  registry: SchemaRegistryClient,
  subject: string,
  schema: Schema,
): Promise<Schema> {
  const latest = await unlessMissing(registry.getVersion(subject))
  if (latest?.schemaType !== 'PROTOBUF') return schema
  const { renumber } = await import('@naru/schemas/protobuf')
  const { schema: text, retyped } = renumber(schema.schema, latest.schema)
  // A field whose type has changed gets a new number, so the registry would find the schema
  // compatible. A compatibility level that an operator has set must therefore be enforced here.
  const rule = retyped.length > 0 ? await ruleOfOperator(registry, subject) : undefined
  if (rule !== undefined) throw rejection(subject, rule, `The type of ${retyped[0]} has changed`)
  return { ...schema, schema: text }
}

async function startGroup(
  registry: SchemaRegistryClient,
  subject: string,
  schema: Schema,
  options: Options,
  conflict: string,
): Promise<number> {
  const latest = await registry.getVersion(subject)
  const obstacle = (await isSameRecord(registry, schema, latest))
    ? await ruleOfOperator(registry, subject)
    : 'it holds another kind of record'
  if (obstacle !== undefined) throw rejection(subject, obstacle, conflict)
  // The group is named after the schema, so tasks that race, or retry after a crash, agree on it.
  const group = hash('sha256', schema.schema).slice(0, 16)
  const properties = { ...latest.metadata?.properties, [groupProperty]: group }
  const metadata = { ...latest.metadata, properties }
  try {
    if ((await registry.getConfig(subject))?.compatibilityGroup !== groupProperty) {
      await registry.setConfig({ compatibilityGroup: groupProperty }, subject)
    }
    return await registry.register(subject, { ...schema, metadata }, options)
  } catch (error) {
    if (!(error instanceof SchemaRegistryError) || error.retriable) throw error
    const reason = `the registry refuses compatibilityGroup=${groupProperty} (${error.message})`
    throw rejection(subject, reason, conflict)
  }
}

/**
 * Whether the format and the record name are unchanged. A change of either comes from the
 * connector's config, and not from a migration of the table, so it must not start a group.
 */
async function isSameRecord(
  registry: SchemaRegistryClient,
  schema: Schema,
  latest: SubjectVersion,
): Promise<boolean> {
  if (schema.schemaType !== latest.schemaType) return false
  const [next, previous] = await Promise.all([registry.compile(schema), registry.compile(latest)])
  return simpleName(next.name ?? '') === simpleName(previous.name ?? '')
}

/** Describes the setting that forbids an incompatible change, unless it is only the default. */
async function ruleOfOperator(
  registry: SchemaRegistryClient,
  subject: string,
): Promise<string | undefined> {
  const [own, global] = await Promise.all([registry.getConfig(subject), registry.getConfig()])
  const level = own?.compatibility ?? global?.compatibility ?? 'BACKWARD'
  if (level === 'NONE') return undefined
  if (own?.compatibility !== undefined) return `its compatibility is set to ${level}`
  if (level !== 'BACKWARD') return `the registry's compatibility is set to ${level}`
  const group = own?.compatibilityGroup ?? global?.compatibilityGroup ?? groupProperty
  return group === groupProperty ? undefined : `its compatibilityGroup is set to ${group}`
}

function rejection(subject: string, obstacle: string, conflict: string): SchemaRegistryError {
  return new SchemaRegistryError(
    `Subject ${subject} cannot follow the source's new schema, because ${obstacle}. Once its ` +
      'consumers are ready, set the compatibility of the subject to NONE, and restart the task. ' +
      conflict,
    { status: 409 },
  )
}
