// The date and time functions and SIMILAR TO agree with PostgreSQL and DuckDB on generated inputs.
import { DuckDBInstance } from '@duckdb/node-api'
import { SeededRandom } from '@naru/fakes'
import pg from 'pg'
import { beforeAll, expect, it, onTestFinished } from 'vitest'
import { SqlError } from '../../packages/apps/sql/src/errors.ts'
import { evaluate } from '../../packages/apps/sql/src/testing/evaluate.ts'
import { startPostgres } from '../connectors/servers/postgres.ts'
import { roundCount, seed } from '../support/run-length.ts'

const rounds = roundCount({ short: 2000, extended: 30_000 })
const units = ['second', 'minute', 'hour', 'day', 'week', 'month', 'quarter', 'year']

let postgres: pg.Client

beforeAll(async () => {
  const resources = new AsyncDisposableStack()
  const { connection } = resources.use(await startPostgres())
  postgres = new pg.Client({ ...connection, database: 'postgres', options: '-c timezone=UTC' })
  await postgres.connect()
  resources.defer(() => postgres.end())
  return () => resources.disposeAsync()
})

async function inPostgres(expression: string) {
  return (await postgres.query(`SELECT ${expression} AS result`)).rows[0].result
}

const millisInPostgres = (time: string) =>
  inPostgres(`floor(EXTRACT(EPOCH FROM ${time}) * 1000)::float8`)
const millisInNaru = (time: string) => Number(evaluate(`UNIX_TIMESTAMP(${time})`))

/** A literal that is often at the edge of a year, a month or a day. */
function timestampOf(random: SeededRandom): string {
  const midnight = new Date(0).setUTCFullYear(
    random.pick([100 + random.below(9000), 1900, 1969, 2000 + random.below(30)]),
    random.pick([0, 2, random.below(12)]),
    random.pick([-1, 0, 1, 2, random.below(31)]),
  )
  const time = random.pick([0, 1, -1, 43_200_000, random.below(86_400_000)])
  return `TIMESTAMP '${new Date(midnight + time).toISOString().slice(0, -1)}'`
}

it(`TO_CHAR has PostgreSQL's result, or rejects its template (seed ${seed})`, async () => {
  const random = new SeededRandom(seed)
  const pieces =
    `YYYY YY Y IYYY IY Q MM Month MONTH Mon MON IW W DDD DD D ID Day DAY Dy DY HH24 HH12
    HH AM PM MI SS MS US FF3 FF6 FM FM FM TH TZ - - : , . 1 24 "T" "DD" "`.split(/\s+/)
  let accepted = 0
  for (let round = 0; round < rounds; round++) {
    const template = Array.from({ length: 1 + random.below(4) }, () => random.pick(pieces))
      .map((piece) => (random.chance(0.2) ? piece.toLowerCase() : piece))
      .join('')
    const call = `TO_CHAR(${timestampOf(random)}, '${template}')`
    try {
      expect(JSON.parse(evaluate(call)), call).toBe(await inPostgres(call))
      accepted++
    } catch (error) {
      if (!(error instanceof SqlError)) throw error
    }
  }
  expect(accepted).toBeGreaterThan(rounds / 2)
})

it(`TO_TIMESTAMP reads what PostgreSQL writes, and misreads no altered text (seed ${seed})`, async () => {
  const random = new SeededRandom(seed)
  const dates = ['YYYY-MM-DD', 'yyyymmdd', 'DD Mon YYYY', 'Month DD, YYYY', 'MM/DD/YYYY']
  const times = ['', ' HH24', '"T"HH24:MI:SS.MS', ' HH12:MI AM', 'HH24MISS', ' hh24:mi:ss.us']
  for (let round = 0; round < rounds; round++) {
    const pattern = random.pick(dates) + random.pick(times)
    const written: string = await inPostgres(`TO_CHAR(${timestampOf(random)}, '${pattern}')`)
    const altered = [...written].with(random.below(written.length), random.pick(['', ...'01369']))
    const text = random.pick([written, altered.join('')])
    const call = `TO_TIMESTAMP('${text}', '${pattern}')`
    const actual = millisInNaru(call)
    if (text === written || !Number.isNaN(actual))
      expect(actual, call).toBe(await millisInPostgres(call))
  }
})

it(`fields, rounding and addition equal PostgreSQL's (seed ${seed})`, async () => {
  const random = new SeededRandom(seed)
  const fields = [...units.slice(1), 'dow', 'doy', 'isodow', 'isoyear', 'epoch']
  for (let round = 0; round < rounds; round++) {
    const [time, unit, count] = [timestampOf(random), random.pick(units), random.below(99) - 49]
    const field = `EXTRACT(${random.pick(fields)} FROM ${time})`
    expect(Number(evaluate(field)), field).toBe(Number(await inPostgres(field)))
    const step = `INTERVAL '${unit === 'quarter' ? '3 months' : `1 ${unit}`}'`
    const floor = `DATE_TRUNC('${unit}', ${time})`
    const converted = `TO_TIMESTAMP(${count * random.below(1e8)}.${random.below(1000)})`
    const [own, standard] = random.pick<[string, string]>([
      [`TIMESTAMPADD(${unit}, ${count}, ${time})`, `${time} + ${count} * ${step}`],
      [unit === 'week' ? floor : `FLOOR(${time} TO ${unit})`, floor],
      [`DATE_CEIL('${unit}', ${time})`, `${floor} + (${floor} < ${time})::int * ${step}`],
      // PostgreSQL keeps the error of a double in its microseconds.
      [converted, `${converted}::timestamp(3)`],
    ])
    expect(millisInNaru(own), own).toBe(await millisInPostgres(standard))
  }
})

it(`TIMESTAMPDIFF counts whole units, as DuckDB's DATE_SUB does (seed ${seed})`, async () => {
  const random = new SeededRandom(seed)
  const instance = await DuckDBInstance.create(':memory:', { threads: '1' })
  const duckdb = await instance.connect()
  onTestFinished(() => {
    duckdb.closeSync()
    instance.closeSync()
  })
  for (let round = 0; round < rounds; round++) {
    const [unit, times] = [random.pick(units), `${timestampOf(random)}, ${timestampOf(random)}`]
    const result = await duckdb.runAndReadAll(`SELECT DATE_SUB('${unit}', ${times})`)
    const call = `TIMESTAMPDIFF(${unit}, ${times})`
    expect(evaluate(call), call).toBe(String(result.getRows()[0]?.[0]))
  }
})

it(`SIMILAR TO has PostgreSQL's result, or rejects its pattern (seed ${seed})`, async () => {
  const random = new SeededRandom(seed)
  const pieces = String.raw`a a b 1 é % % _ _ . ^ $ - , | * + ? {2} {1,2} ( ) (a|b) (ab)* [ab] [^a]
    [a-c] []a] [%_.] [[:digit:]] [\]] [\d] [ ] \% \_ \\ \d \. # #% ##`.split(/\s+/)
  const characters = [...'aaabb1é%_.^$-]#\\\n']
  const textOf = (items: string[], length: number) =>
    Array.from({ length }, () => random.pick(items)).join('')
  let matches = 0
  for (let round = 0; round < rounds; round++) {
    const texts = Array.from({ length: 8 }, () => textOf(characters, random.below(4)))
    const clause = random.chance(0.2) ? "ESCAPE '#'" : ''
    const test = `${random.pick(['', 'NOT'])} SIMILAR TO '${textOf(pieces, 1 + random.below(3))}' ${clause}`
    const array = `ARRAY[${texts.map((text) => `'${text}' ${test}`)}, NULL ${test}]`
    const expected = await inPostgres(array).catch(() => undefined)
    try {
      const actual = JSON.parse(evaluate(array))
      if (expected !== undefined) expect(actual, array).toEqual(expected)
      if (actual.includes(true) && actual.includes(false)) matches++
    } catch (error) {
      if (!(error instanceof SqlError)) throw error
    }
  }
  expect(matches).toBeGreaterThan(rounds / 10)
})
