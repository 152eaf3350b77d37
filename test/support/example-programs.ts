/** Builds and runs the programs in examples/. Dependencies are kept in node_modules/.cache. */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process'
import { existsSync, globSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { run } from './run.ts'
import { root } from './sources.ts'

export const languages = ['python', 'go', 'typescript'] as const
export type Language = (typeof languages)[number]

const cache = join(root, 'node_modules', '.cache', 'examples')
const python = join(cache, 'python', 'bin', 'python')
const stubs = join(cache, 'stubs')
const goPrograms = join(cache, 'go')
const timeoutMs = 900_000

/** Downloads dependencies and builds the examples. Skips languages that are not installed. */
export async function prepareExamples(): Promise<void> {
  rmSync(stubs, { recursive: true, force: true })
  // An old Go toolchain cannot parse go.mod.
  const hasGo = succeeds('go', '-C', directoryOf('go'), 'list', '-m')
  if (!hasGo) rmSync(goPrograms, { recursive: true, force: true })
  await Promise.all([
    succeeds('python3', '-c', 'import ensurepip, venv') && preparePython(),
    hasGo && prepareGo(),
  ])
}

/** Whether the examples in this language can run on this machine. */
export function isPrepared(language: Language): boolean {
  return existsSync({ python: stubs, go: goPrograms, typescript: root }[language])
}

/** Starts `examples/LANGUAGE/NAME`. `brokers`: `host:port,host:port`. */
export function startExample(
  language: Language,
  [name, ...args]: readonly [string, ...string[]],
  brokers: string,
): ChildProcessWithoutNullStreams {
  const [program, ...programArgs] = {
    python: [python, join(directoryOf('python'), `${name}.py`)],
    go: [join(goPrograms, name)],
    typescript: [process.execPath, join(directoryOf('typescript'), `${name}.ts`)],
  }[language] as [string, ...string[]]
  return spawn(program, [...programArgs, ...args], { env: exampleEnvironment(brokers) })
}

export function exampleEnvironment(brokers: string): NodeJS.ProcessEnv {
  const path = `${join(cache, 'python', 'bin')}:${process.env['PATH']}`
  const pythonEnv = { PYTHONPATH: stubs, PYTHONDONTWRITEBYTECODE: '1' }
  return { ...process.env, ...pythonEnv, PATH: path, NARU_GRPC: brokers }
}

async function preparePython(): Promise<void> {
  if (!succeeds(python, '-c', 'import grpc_tools.protoc')) {
    await run('python3', ['-m', 'venv', '--clear', join(cache, 'python')], { timeoutMs })
    await run(python, ['-m', 'pip', 'install', '--quiet', 'grpcio-tools'], { timeoutMs })
  }
  mkdirSync(stubs, { recursive: true })
  const proto = join(root, 'proto')
  const files = globSync(['naru/v1/*.proto', 'naru/admin/v1/*.proto'], { cwd: proto })
  const out = [`--python_out=${stubs}`, `--grpc_python_out=${stubs}`]
  await run(python, ['-m', 'grpc_tools.protoc', `-I${proto}`, ...out, ...files], { timeoutMs })
}

async function prepareGo(): Promise<void> {
  await run('go', ['-C', directoryOf('go'), 'build', '-o', `${goPrograms}/`, './...'], {
    timeoutMs,
  })
}

function directoryOf(language: Language): string {
  return join(root, 'examples', language)
}

function succeeds(program: string, ...args: string[]): boolean {
  try {
    execFileSync(program, args, { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
}
