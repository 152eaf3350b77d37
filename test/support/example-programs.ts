/** Builds and runs the programs in examples/. Dependencies are kept in node_modules/.cache. */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from './run.ts'
import { root } from './sources.ts'

export const languages = ['python', 'go', 'typescript'] as const
export type Language = (typeof languages)[number]

const cache = join(root, 'node_modules', '.cache', 'examples')
const python = join(cache, 'python', 'bin', 'python')
/** Holds the digest of the sources from which the Python library was installed. */
const pythonStamp = join(cache, 'python', 'naru.sha256')
const goPrograms = join(cache, 'go')
const timeoutMs = 900_000

/** Downloads dependencies and builds the examples. Skips languages that are not installed. */
export async function prepareExamples(): Promise<void> {
  const pythonCheck = 'import ensurepip, sys, venv; assert sys.version_info >= (3, 15)'
  // An old Go toolchain cannot parse go.mod.
  const hasGo = succeeds('go', '-C', join(root, 'clients', 'go'), 'list', '-m')
  if (!hasGo) rmSync(goPrograms, { recursive: true, force: true })
  await Promise.all([
    succeeds('python3', '-c', pythonCheck) && preparePython(),
    hasGo && prepareGo(),
  ])
}

/** Whether the examples in this language can run on this machine. */
export function isPrepared(language: Language): boolean {
  return existsSync({ python: pythonStamp, go: goPrograms, typescript: root }[language])
}

/** Starts `examples/LANGUAGE/NAME`. `brokers`: `host:port,host:port`. */
export function startExample(
  language: Language,
  [name, ...args]: readonly [string, ...string[]],
  brokers: string,
  env: NodeJS.ProcessEnv = {},
): ChildProcessWithoutNullStreams {
  const [program, ...programArgs] = {
    python: [python, join(directoryOf('python'), `${name}.py`)],
    go: [join(goPrograms, name)],
    typescript: [process.execPath, join(directoryOf('typescript'), `${name}.ts`)],
  }[language] as [string, ...string[]]
  return spawn(program, [...programArgs, ...args], {
    env: { ...exampleEnvironment(brokers), ...env },
  })
}

export function exampleEnvironment(brokers: string): NodeJS.ProcessEnv {
  const path = `${join(cache, 'python', 'bin')}:${process.env['PATH']}`
  const pythonEnv = { PYTHONDONTWRITEBYTECODE: '1' }
  return { ...process.env, ...pythonEnv, PATH: path, NARU_GRPC: brokers }
}

async function preparePython(): Promise<void> {
  const sources = 'clients/python/{pyproject.toml,src/**/*.py}'
  const hash = createHash('sha256')
  for (const path of globSync(sources, { cwd: root }).sort())
    hash.update(path).update(readFileSync(join(root, path)))
  const digest = hash.digest('hex')
  if (!existsSync(pythonStamp) || !succeeds(python, '-c', 'import naru'))
    await run('python3', ['-m', 'venv', '--clear', join(cache, 'python')], { timeoutMs })
  else if (readFileSync(pythonStamp, 'utf8') === digest) return
  rmSync(pythonStamp, { force: true })
  const library = join(root, 'clients', 'python')
  await run(python, ['-m', 'pip', 'install', '--quiet', library], { timeoutMs })
  writeFileSync(pythonStamp, digest)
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
