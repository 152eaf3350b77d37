import { escapeLine, Failure, print } from '@naru/cli-kit'
import type { ResultPrinter, Rows, SqlEngine } from './engine.ts'
import { type Entity, printEntity, warnInLines } from './entities.ts'
import { parseExactly, type ServerConnection } from './server-connection.ts'
import type { Statement } from './statements.ts'

const listingTimeoutMs = 5_000
const sessionStatement =
  /^(?<verb>SET|UNSET|DEFINE|UNDEFINE)\s+(?<name>'[^']*'|\w+)\s*(?:=\s*(?<value>'(?:[^']|'')*'))?/i

/** Runs statements on a SQL server. The server is stateless, so the session is kept here. */
export class ServerEngine implements SqlEngine {
  readonly #server: ServerConnection
  readonly #printer: ResultPrinter
  readonly #properties = new Map<string, string>()
  readonly #variables = new Map<string, string>()
  /** Makes any server wait until it has applied this session's last command. */
  #commandSequenceNumber: number | undefined

  constructor(server: ServerConnection, printer: ResultPrinter) {
    this.#server = server
    this.#printer = printer
  }

  async execute({ text, start }: Statement, script: string, signal: AbortSignal): Promise<void> {
    // Blanks in place of the earlier text make errors refer to lines and columns of the script.
    const earlierLines = script.slice(0, start).split('\n')
    const indent = ' '.repeat((earlierLines.at(-1) as string).length)
    const sql = `${'\n'.repeat(earlierLines.length - 1)}${indent}${text}\n;`
    if (/^(SELECT\b|WITH\b|\()/i.test(text)) return this.#select(sql, signal)
    if (/^PRINT\b/i.test(text)) return this.#printTopic(sql, signal)
    for (const entity of await this.#server.json<Entity[]>('/ksql', this.#request(sql), signal)) {
      this.#commandSequenceNumber = entity.commandSequenceNumber ?? this.#commandSequenceNumber
      await printEntity(entity, this.#printer)
    }
    this.#updateSession(text)
  }

  async names(): Promise<readonly string[]> {
    const sql = 'SHOW STREAMS EXTENDED; SHOW TABLES EXTENDED; SHOW FUNCTIONS;'
    const signal = AbortSignal.timeout(listingTimeoutMs)
    const entities = await this.#server.json<Entity[]>('/ksql', this.#request(sql), signal)
    return entities.flatMap(({ sourceDescriptions = [], functions = [] }) =>
      [...functions, ...sourceDescriptions.flatMap((source) => [source, ...source.fields])].map(
        ({ name }) => name,
      ),
    )
  }

  #request(ksql: string) {
    return {
      ksql,
      streamsProperties: Object.fromEntries(this.#properties),
      sessionVariables: Object.fromEntries(this.#variables),
      commandSequenceNumber: this.#commandSequenceNumber,
    }
  }

  async #select(sql: string, signal: AbortSignal): Promise<void> {
    const { streamsProperties: properties, sessionVariables } = this.#request(sql)
    const chunks = this.#server.lines(
      '/query-stream?tombstones=true&notices=true',
      { sql, properties, sessionVariables },
      signal,
    )
    let first: string[] = []
    while (first.length === 0) {
      const next = await chunks.next()
      if (next.done) throw new Failure('SQL_SERVER_UNAVAILABLE', 'The query has an empty response')
      first = next.value
    }
    async function* rows(): AsyncGenerator<Rows> {
      yield* parseRows(first.slice(1))
      for await (const lines of chunks) yield* parseRows(lines)
    }
    const { columnNames: columns } = JSON.parse(first[0] as string)
    await this.#printer.rows({
      columns,
      rows: rows(),
      isLive: /\bEMIT\s+(CHANGES|FINAL)\b/i.test(sql),
    })
  }

  async #printTopic(sql: string, signal: AbortSignal): Promise<void> {
    for await (const lines of this.#server.lines('/query', this.#request(sql), signal))
      await print(lines.map((line) => `${escapeLine(line)}\n`).join(''))
  }

  /** Applies a SET, UNSET, DEFINE or UNDEFINE that the server has validated. */
  #updateSession(text: string): void {
    const { verb, name, value } = sessionStatement.exec(text)?.groups ?? {}
    if (verb === undefined || name === undefined) return
    const unquote = (literal: string) => literal.replace(/^'|'$/g, '').replaceAll("''", "'")
    const entries = /SET/i.test(verb) ? this.#properties : this.#variables
    if (value === undefined) entries.delete(unquote(name))
    else entries.set(unquote(name), unquote(value))
  }
}

/** A row is an array. An object is a tombstone, a notice, or the error that has ended the query. */
function* parseRows(lines: readonly string[]): Generator<Rows> {
  const isRow = (line: string) => !/^\{(?!"tombstone")/.test(line)
  yield lines.filter(isRow).map(parseRow)
  for (const line of lines.filter((line) => !isRow(line))) {
    const { notice, message } = JSON.parse(line)
    if (notice === undefined) throw new Failure('SQL_REJECTED', message)
    warnInLines(notice.message)
  }
}

/** A tombstone has only its key. The other columns get the marker of ksqlDB's shell. */
function parseRow(line: string): unknown[] {
  const row = parseExactly(line) as unknown[] | { tombstone: unknown[] }
  return Array.isArray(row) ? row : row.tombstone.map((value) => value ?? '<TOMBSTONE>')
}
