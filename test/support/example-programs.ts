/** Builds and runs the programs in examples/. Dependencies are kept in node_modules/.cache. */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process'
import { existsSync, globSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './sources.ts'

export const languages = ['python', 'go', 'typescript'] as const
export type Language = (typeof languages)[number]

const cache = join(root, 'node_modules', '.cache', 'examples')
const python = join(cache, 'python', 'bin', 'python')
const stubs = join(cache, 'stubs')
const goPrograms = join(cache, 'go')
const grpcurlVersion = 'v1.9.3'
const grpcurlDirectory = join(cache, `grpcurl-${grpcurlVersion}`)

/** Downloads dependencies and builds the examples. Skips languages that are not installed. */
export function prepareExamples(): void {
  rmSync(stubs, { recursive: true, force: true })
  rmSync(goPrograms, { recursive: true, force: true })
  if (succeeds('python3', '-c', 'import ensurepip, venv')) preparePython()
  // An old Go toolchain cannot parse go.mod.
  if (succeeds('go', '-C', directoryOf('go'), 'list', '-m')) prepareGo()
}

/** Whether the examples in this language can run on this machine. */
export function isPrepared(language: Language | 'grpcurl'): boolean {
  const requiredPaths = {
    python: stubs,
    go: goPrograms,
    typescript: root,
    grpcurl: grpcurlDirectory,
  }
  return existsSync(requiredPaths[language])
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
  const path = `${join(cache, 'python', 'bin')}:${grpcurlDirectory}:${process.env['PATH']}`
  const pythonEnv = { PYTHONPATH: stubs, PYTHONDONTWRITEBYTECODE: '1' }
  return { ...process.env, ...pythonEnv, PATH: path, NARU_GRPC: brokers }
}

function preparePython(): void {
  if (!succeeds(python, '-c', 'import grpc_tools.protoc')) {
    run('python3', '-m', 'venv', '--clear', join(cache, 'python'))
    run(python, '-m', 'pip', 'install', '--quiet', 'grpcio-tools')
  }
  mkdirSync(stubs, { recursive: true })
  const proto = join(root, 'proto')
  const files = globSync(['naru/v1/*.proto', 'naru/admin/v1/*.proto'], { cwd: proto })
  const out = [`--python_out=${stubs}`, `--grpc_python_out=${stubs}`]
  run(python, '-m', 'grpc_tools.protoc', `-I${proto}`, ...out, ...files)
}

function prepareGo(): void {
  run('go', '-C', directoryOf('go'), 'build', '-o', `${goPrograms}/`, './...')
  if (existsSync(grpcurlDirectory)) return
  const source = `github.com/fullstorydev/grpcurl/cmd/grpcurl@${grpcurlVersion}`
  execFileSync('go', ['install', source], {
    stdio: 'inherit',
    env: { ...process.env, GOBIN: grpcurlDirectory },
  })
}

function directoryOf(language: Language): string {
  return join(root, 'examples', language)
}

function run(program: string, ...args: string[]): void {
  execFileSync(program, args, { stdio: 'inherit' })
}

function succeeds(program: string, ...args: string[]): boolean {
  try {
    execFileSync(program, args, { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
}
