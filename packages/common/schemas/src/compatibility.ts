import { compareAvro } from './avro/compare.ts'
import type { Finding } from './comparison.ts'
import { compareJsonSchemas } from './json-schema/compare.ts'
import { abbreviate, Budget, limits } from './limits.ts'
import type { ParsedSchema } from './parse.ts'
import { compareProtobuf } from './protobuf/compare.ts'
import type {
  CompatibilityConfig,
  CompatibilityPolicy,
  Difference,
  Incompatibility,
} from './types.ts'

const summaries = {
  BACKWARD: 'The new schema (reader) cannot read data of the previous schema (writer)',
  FORWARD: 'The previous schema (reader) cannot read data of the new schema (writer)',
}

/**
 * Returns why `candidate` may not follow `previous` (oldest first), or an empty array if it may.
 * Only the newest conflicting version is reported.
 *
 * @throws InvalidSchemaError if the comparison exceeds a limit.
 */
export function checkCompatibility(
  { level, policy = 'STRICT' }: CompatibilityConfig,
  candidate: ParsedSchema,
  previous: readonly ParsedSchema[],
): Incompatibility[] {
  const directions = (['BACKWARD', 'FORWARD'] as const).filter(
    (direction) => level.startsWith(direction) || level.startsWith('FULL'),
  )
  const versions = [...previous.entries()].slice(level.endsWith('_TRANSITIVE') ? 0 : -1)
  const total = new Budget(limits.maxStepsPerSubject)
  for (const [previousIndex, other] of versions.reverse()) {
    const incompatibilities = directions.flatMap((direction) => {
      const isReader = direction === 'BACKWARD'
      const [writer, reader] = isReader ? [other, candidate] : [candidate, other]
      const budget = new Budget()
      const findings = compare(writer, reader, policy, budget)
      total.spend(budget.spent)
      return findings.flatMap(({ kind, path, problem }) => {
        if (!problem) return []
        const reason = `${summaries[direction]}: ${abbreviate(problem.reason, 2000)}`
        const fix = isReader ? problem.readerFix : problem.writerFix
        return { kind, path: abbreviate(path, 2000), reason, fix, direction, previousIndex }
      })
    })
    if (incompatibilities.length > 0) return incompatibilities.slice(0, limits.maxIncompatibilities)
  }
  return []
}

/** The changes from `original` to `update`. Except for Avro, this includes the harmless ones. */
export function diffSchemas(original: ParsedSchema, update: ParsedSchema): Difference[] {
  return compare(original, update, 'STRICT', new Budget()).map(({ kind, path }) => ({ kind, path }))
}

function compare(
  writer: ParsedSchema,
  reader: ParsedSchema,
  policy: CompatibilityPolicy,
  budget: Budget,
): Finding[] {
  if (writer.schemaType === 'AVRO' && reader.schemaType === 'AVRO') {
    return compareAvro(writer.root, reader.root, budget)
  }
  if (writer.schemaType === 'JSON' && reader.schemaType === 'JSON') {
    return compareJsonSchemas(writer.root, reader.root, policy, budget)
  }
  if (writer.schemaType === 'PROTOBUF' && reader.schemaType === 'PROTOBUF') {
    return compareProtobuf(writer.root, reader.root, budget)
  }
  const problem = {
    reason: `the writer uses ${writer.schemaType} and the reader uses ${reader.schemaType}`,
    readerFix: `Keep using ${writer.schemaType}, or register under a new subject`,
    writerFix: `Keep using ${reader.schemaType}, or register under a new subject`,
  }
  return [{ kind: 'SCHEMA_TYPE_CHANGED', path: '#/', problem }]
}
