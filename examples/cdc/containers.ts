/** Runs compose.yml as a project of its own. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ExampleError, step, untilExit } from '../support/example.ts'
import type { Servers } from './servers.ts'

const files = ['../../docker-compose.yml', 'compose.yml']
const project = [
  `--project-name=naru-cdc-${process.pid}`,
  '--profile=connect',
  ...files.map((file) => `--file=${join(import.meta.dirname, file)}`),
]

async function compose(args: readonly string[], signal?: AbortSignal): Promise<string> {
  try {
    const options = { maxBuffer: Number.POSITIVE_INFINITY, signal }
    return (await promisify(execFile)('docker', ['compose', ...project, ...args], options)).stdout
  } catch (error) {
    const { code, stderr } = error as { code?: string; stderr?: string }
    const reason = code === 'ENOENT' ? 'Docker is not installed' : stderr?.trim()
    throw new ExampleError(`docker compose ${args[0]} failed: ${reason}`)
  }
}

export async function startContainers(): Promise<Servers> {
  // Fails if the engine is not running, when there is nothing to clean up yet.
  await compose(['ps'])
  const exiting = new AbortController()
  const remove = async () => {
    exiting.abort()
    await compose(['down', '--volumes', '--timeout=0'])
  }
  await untilExit(Promise.resolve({ [Symbol.asyncDispose]: remove }))
  step('starting the containers; the first run builds and pulls their images')
  await compose(['up', '--wait', 'connect', 'postgres'], exiting.signal)
  const published = async (service: string, port: number) =>
    (await compose(['port', service, `${port}`])).trim()
  return {
    connect: `http://${await published('connect', 8083)}`,
    postgres: {
      fromHost: `postgresql://postgres:example@${await published('postgres', 5432)}/postgres`,
      fromWorker: 'postgresql://postgres:example@postgres:5432/postgres',
    },
    killBroker: () => compose(['kill', 'broker-1']),
  }
}
