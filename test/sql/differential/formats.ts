/** Chooses the formats of the topics between the queries of a chain. */
import type { SeededRandom } from '@naru/fakes'
import type { Query } from './queries.ts'

const anyColumns = ['JSON', 'JSON_SR', 'AVRO', 'PROTOBUF', 'PROTOBUF_NOSR', 'DELIMITED']
const kafkaType = /^(INT|INTEGER|BIGINT|DOUBLE|STRING|BYTES)$/

/** A format that can hold columns of these types. */
export function pickFormat(random: SeededRandom, types: readonly string[]): string {
  const fitsKafka = types.length === 1 && kafkaType.test(types[0]!)
  return fitsKafka && random.chance(0.3) ? 'KAFKA' : random.pick(anyColumns)
}

const link = /(CREATE \w+ (LINK\d|LIVE_\w+) WITH \()FORMAT = 'JSON'/g

export const hasLinks = ({ statements }: Query) => statements.join().match(link) !== null

/**
 * Replaces JSON in every topic but the sources and the result.
 * @param keyTypesOf Returns the types of the key columns of a stream or table.
 */
export function withFormats(
  query: Query,
  random: SeededRandom,
  keyTypesOf: (name: string) => readonly string[],
): Query {
  const features = new Set(query.features)
  const statements = query.statements.map((statement) =>
    statement.replaceAll(link, (_, start, name) => {
      const [key, value] = [pickFormat(random, keyTypesOf(name)), pickFormat(random, [])]
      features.add(`${key} keys`).add(`${value} values`)
      return `${start}KEY_FORMAT = '${key}', VALUE_FORMAT = '${value}'`
    }),
  )
  return { ...query, statements, features }
}
