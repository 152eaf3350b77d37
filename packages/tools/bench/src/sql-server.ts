import { join } from 'node:path'
import { Failure } from '@naru/cli-kit'
import { sqlFlags } from '@naru/runtime/v8-flags'
import { executable } from './executable.ts'
import { startServer } from './server-process.ts'

export const workingTree = { executable, sqlFlags }

/** Starts a SQL server whose queries read their sources from the beginning. */
export function startSqlServer(
  cluster: {
    readonly bootstrap: string
    readonly directory: string
  },
  version = workingTree,
) {
  const settings = [
    `state.dir=${join(cluster.directory, 'sql')}`,
    'auto.offset.reset=earliest',
    'log.level=warn',
  ]
  const args = ['sql', 'start', '--port=0', `--bootstrap=${cluster.bootstrap}`]
  args.push(...settings.map((setting) => `--set=${setting}`))
  return startServer('sql', version.executable, args, version.sqlFlags)
}

/** Returns the parsed response to the statements. */
export async function executeSql(server: { readonly url: string }, ksql: string) {
  const headers = { 'content-type': 'application/json' }
  const init = { method: 'POST', headers, body: JSON.stringify({ ksql }) }
  const response = await fetch(`${server.url}/ksql`, init)
  const text = await response.text()
  if (response.ok) return JSON.parse(text)
  throw new Failure('SERVICE_EXITED', `The SQL server failed: ${text}`)
}
