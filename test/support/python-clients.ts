/** A virtual environment with third-party Kafka clients for Python. */
import { join } from 'node:path'
import { run } from './run.ts'
import { root } from './sources.ts'

const requirements = ['confluent-kafka==2.17.0', 'aiokafka==0.15.0']
const environment = join(
  root,
  'node_modules',
  '.cache',
  requirements.join('-').replaceAll('==', '-'),
)
export const python = join(environment, 'bin', 'python')

/** Installs the clients on first use. False without Python's venv module, which CI must have. */
export async function hasPythonClients(): Promise<boolean> {
  if (await canImport(python, 'confluent_kafka, aiokafka')) return true
  if (process.env['CI'] !== 'true' && !(await canImport('python3', 'ensurepip'))) return false
  const options = { timeoutMs: 300_000 }
  await run('python3', ['-m', 'venv', '--clear', environment], options)
  await run(python, ['-m', 'pip', 'install', ...requirements], options)
  return true
}

/** Global setup: installs the clients before test files can race to do so. */
export async function setup(): Promise<void> {
  await hasPythonClients()
}

function canImport(interpreter: string, modules: string): Promise<boolean> {
  return run(interpreter, ['-c', `import ${modules}`]).then(
    () => true,
    () => false,
  )
}
