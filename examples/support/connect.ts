/** Calls of Connect's REST API. */
import { ExampleError, waitFor } from './example.ts'
import { postJson } from './http.ts'

export type ConnectorConfig = Readonly<Record<string, string>>

/** Resolves when the first task is running. */
export async function createConnector(
  workerUrl: string,
  name: string,
  config: ConnectorConfig,
): Promise<void> {
  await postJson(`${workerUrl}/connectors`, { name, config })
  await waitFor(`connector ${name}`, async () => {
    const status = await fetch(`${workerUrl}/connectors/${name}/status`)
    const { tasks = [] } = (await status.json()) as { tasks?: { state: string; trace: string }[] }
    if (tasks[0]?.state === 'FAILED') throw new ExampleError(`${name} failed: ${tasks[0].trace}`)
    return tasks[0]?.state === 'RUNNING'
  })
}

/** The keys with which `PostgresSource` connects to a `postgresql://` URL. */
export function databaseKeys(databaseUrl: string): ConnectorConfig {
  const { hostname, port, username, password, pathname } = new URL(databaseUrl)
  return {
    'database.hostname': hostname,
    'database.port': port || '5432',
    'database.user': decodeURIComponent(username),
    'database.password': decodeURIComponent(password),
    'database.dbname': pathname.slice(1),
  }
}
