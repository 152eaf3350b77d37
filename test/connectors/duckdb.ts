import { DuckDBInstance } from '@duckdb/node-api'

/** Runs a query in an in-memory DuckDB, which reads files independently of our writers. */
export async function queryDuckDb(sql: string): Promise<Record<string, unknown>[]> {
  const options = { autoinstall_known_extensions: 'false', threads: '1' }
  const instance = await DuckDBInstance.create(':memory:', options)
  const connection = await instance.connect()
  try {
    await connection.run("SET TimeZone = 'UTC'")
    return (await connection.runAndReadAll(sql)).getRowObjectsJson()
  } finally {
    connection.closeSync()
    instance.closeSync()
  }
}
