import { useEffect, useRef, useState } from 'preact/hooks'
import { stream } from '../../lib/api.ts'
import { mutate } from '../../lib/query.ts'
import { elementsOf } from '../../lib/syntax.ts'
import { useHiddenStream } from '../../lib/visibility.ts'

/** Cells are JSON text, so that BIGINT and DECIMAL values stay exact. */
export interface Row {
  readonly number: number
  readonly cells: readonly string[]
}

/** What the server says about a running query. A hint explains why there are no rows. */
export interface QueryNotice {
  readonly subject: string
  readonly message: string
  readonly isHint?: boolean
}

export interface Outcome {
  readonly isRunning: boolean
  readonly columns: readonly string[]
  readonly rows: readonly Row[]
  readonly messages: readonly string[]
  readonly notices: readonly QueryNotice[]
  readonly error: string
}

type Entity = Readonly<Record<string, unknown>> & {
  readonly commandStatus?: { readonly message: string }
  readonly warnings?: readonly { readonly message: string }[]
  readonly sourceDescription?: {
    readonly fields: readonly { name: string; schema: { type: string }; type?: string }[]
  }
}

const maxRows = 1000
const idle: Outcome = {
  isRunning: false,
  columns: [],
  rows: [],
  messages: [],
  notices: [],
  error: '',
}

/** Runs one query, or any number of other statements. Starting another stops the previous one. */
export function useStatement() {
  const [outcome, setOutcome] = useState<Outcome>()
  const running = useRef<AbortController | undefined>(undefined)
  useEffect(() => () => running.current?.abort(), [])
  const stop = (error = '') => {
    running.current?.abort()
    setOutcome((last) => last && { ...last, isRunning: false, error })
  }
  // Only a query has columns while it is running.
  useHiddenStream(outcome?.isRunning === true && outcome.columns.length > 0, () =>
    stop('The query was stopped, because only one hidden tab may run a query. Run it again.'),
  )
  const run = async (text: string, properties: object) => {
    stop()
    running.current = new AbortController()
    const { signal } = running.current
    const update = (changes: Partial<Outcome>) => {
      if (!signal.aborted) setOutcome((last) => ({ ...idle, ...last, ...changes }))
    }
    update({ ...idle, isRunning: true })
    const sql = /;\s*$/.test(text) ? text : `${text}\n;`
    try {
      const query = withSettings(sql, properties)
      if (/^(\s|--.*\n)*(SELECT\b|WITH\b|\()/i.test(query.sql)) await select(query, signal, update)
      else
        update(
          outcomeOf(
            await mutate('POST', '/sql/ksql', { ksql: sql, streamsProperties: properties }),
          ),
        )
    } catch (error) {
      update({ error: (error as Error).message })
    }
    update({ isRunning: false })
  }
  return { outcome, run, stop: () => stop() }
}

/** A request has only one query, so the `SET` statements before it become its properties. */
function withSettings(text: string, defaults: object) {
  const settings = [...text.matchAll(/(?:\s|--.*\n)*SET\s*'([^']*)'\s*=\s*'([^']*)'\s*;/giy)]
  const length = settings.reduce((sum, [setting]) => sum + setting.length, 0)
  // Blanks keep the lines and columns to which an error refers.
  const sql = text.slice(0, length).replace(/./g, ' ') + text.slice(length)
  const properties = Object.fromEntries(settings.map(([, name, value]) => [name, value]))
  return { sql, properties: { ...defaults, ...properties } }
}

/** The response has one JSON value per line: a header, rows and notices, and possibly an error. */
async function select(
  body: object,
  signal: AbortSignal,
  update: (changes: Partial<Outcome>) => void,
) {
  let pending = ''
  let rows: Row[] = []
  let count = 0
  let notices: QueryNotice[] = []
  const path = '/sql/query-stream?tombstones=true&notices=true'
  for await (const chunk of stream<string>('POST', path, { body, signal })) {
    const lines = (pending + chunk).split('\n')
    pending = lines.pop() ?? ''
    for (const line of lines) {
      const cells = cellsOf(line)
      if (cells !== undefined) {
        rows.push({ number: ++count, cells })
        notices = notices.filter(({ isHint }) => !isHint)
      } else if (line.startsWith('{')) {
        const { columnNames, notice, message } = JSON.parse(line)
        if (notice) notices = [...notices.filter((it) => it.subject !== notice.subject), notice]
        else update(columnNames ? { columns: columnNames } : { error: message })
      }
    }
    rows = rows.slice(-maxRows)
    update({ rows: rows.toReversed(), notices })
  }
  update({ rows })
}

/** A tombstone has only its key. The other columns get the marker of ksqlDB's shell. */
function cellsOf(line: string): string[] | undefined {
  if (line.startsWith('[')) return elementsOf(line)
  const [, key] = /^\{"tombstone":(.*)\}$/s.exec(line) ?? []
  if (key === undefined) return undefined
  return elementsOf(key).map((cell) => (cell === 'null' ? '"<TOMBSTONE>"' : cell))
}

/** Lists the messages of all statements, and the rows of the last. */
function outcomeOf(entities: readonly Entity[]): Partial<Outcome> {
  const messages = entities.flatMap(({ commandStatus, warnings = [] }) => [
    ...(commandStatus ? [commandStatus.message] : []),
    ...warnings.map(({ message }) => `Warning: ${message}`),
  ])
  const last = entities.at(-1)
  if (last === undefined || last.commandStatus)
    return { messages: messages.length > 0 ? messages : ['Done'] }
  const items = itemsOf(last)
  const columns = [...new Set(items.flatMap(Object.keys))]
  const rows = items.map((item, index) => ({
    number: index + 1,
    cells: columns.map((name) => JSON.stringify(Reflect.get(item, name) ?? null)),
  }))
  return { messages, columns, rows }
}

function itemsOf({ '@type': _, statementText, warnings, ...members }: Entity): readonly object[] {
  const fields = members.sourceDescription?.fields
  if (fields)
    return fields.map(({ name, schema, type = '' }) => ({
      column: name,
      type: schema.type,
      role: type,
    }))
  const [first] = Object.values(members)
  if (Array.isArray(first)) return first
  const entries = Object.entries(typeof first === 'object' && first !== null ? first : members)
  return entries.map(([property, value]) => ({ property, value }))
}
