/** Calls of a SQL server's REST API. */
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'

interface Server {
  readonly url: string
}

/** The statement that makes the later queries of a script skip the records that fail. */
export const setSkip = "SET 'naru.query.failure.policy' = 'skip';"
export const skipping = { 'naru.query.failure.policy': 'skip' }
export const fromEarliest = { 'auto.offset.reset': 'earliest' }
export const fromLatest = { 'auto.offset.reset': 'latest' }

export function postJson(
  { url }: Server,
  path: string,
  body: object,
  signal: AbortSignal | null = null,
) {
  const headers = { 'content-type': 'application/json' }
  return fetch(url + path, { method: 'POST', headers, body: JSON.stringify(body), signal })
}

async function checked(response: Response): Promise<Response> {
  if (response.ok) return response
  const body = JSON.parse(await response.text())
  throw Object.assign(new Error(body.message), body)
}

/** Returns the entities. Rejects with an error that has the members of the response. */
export async function executeSql(server: Server, ksql: string, streamsProperties = {}) {
  const response = await checked(await postJson(server, '/ksql', { ksql, streamsProperties }))
  return JSON.parse(await response.text())
}

/** Resolves when the query has started. */
export async function openQuery(server: Server, sql: string, properties = {}) {
  const controller = new AbortController()
  const response = await checked(
    await postJson(server, '/query-stream', { sql, properties }, controller.signal),
  )
  const input = Readable.from(response.body!)
  const lines = createInterface({ input })
    .on('error', () => {})
    [Symbol.asyncIterator]()
  const { queryId } = JSON.parse((await lines.next()).value!)
  return {
    queryId: queryId as string,
    /** Reads to the end of the response. */
    rows: () => Array.fromAsync(lines, (line): unknown[] => JSON.parse(line)),
    [Symbol.dispose]: () => controller.abort(),
  }
}

export async function queryRows(
  server: Server,
  sql: string,
  properties = {},
): Promise<unknown[][]> {
  return (await openQuery(server, sql, properties)).rows()
}
