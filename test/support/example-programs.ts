/** Builds and runs the programs in examples/. Dependencies are kept in node_modules/.cache. */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from './run.ts'
import { root } from './sources.ts'

export const languages = ['python', 'go', 'typescript'] as const
export type Language = (typeof languages)[number]

/** The sources of one version of the examples and libraries, and what is built from them. */
export interface ExampleTree {
  readonly root: string
  readonly venv: string
  readonly python: string
  /** Holds the digest of the sources from which the Python library was installed. */
  readonly pythonStamp: string
  readonly goPrograms: string
}

const workingTree = exampleTree(root, 'examples')
const timeoutMs = 900_000

export function exampleTree(sources: string, cacheName: string): ExampleTree {
  const cache = join(root, 'node_modules', '.cache', cacheName)
  const venv = join(cache, 'python')
  return {
    root: sources,
    venv,
    python: join(venv, 'bin', 'python'),
    pythonStamp: join(venv, 'naru.sha256'),
    goPrograms: join(cache, 'go'),
  }
}

/** Downloads dependencies and builds the examples. Skips languages that are not installed. */
export async function prepareExamples(tree = workingTree): Promise<void> {
  const pythonCheck = 'import ensurepip, sys, venv; assert sys.version_info >= (3, 15)'
  // An old Go toolchain cannot parse go.mod.
  const hasGo = succeeds('go', '-C', join(root, 'clients', 'go'), 'list', '-m')
  if (!hasGo) rmSync(tree.goPrograms, { recursive: true, force: true })
  await Promise.all([
    succeeds('python3', '-c', pythonCheck) && preparePython(tree),
    hasGo && prepareGo(tree),
  ])
}

/** Whether the examples in this language can run on this machine. */
export function isPrepared(language: Language): boolean {
  const { pythonStamp, goPrograms } = workingTree
  return existsSync({ python: pythonStamp, go: goPrograms, typescript: root }[language])
}

/** Starts `examples/LANGUAGE/NAME`. `brokers`: `host:port,host:port`. */
export function startExample(
  language: Language,
  [name, ...args]: readonly [string, ...string[]],
  brokers: string,
  env: NodeJS.ProcessEnv = {},
  tree = workingTree,
): ChildProcessWithoutNullStreams {
  const directory = join(tree.root, 'examples', language)
  const [program, ...programArgs] = {
    python: [tree.python, join(directory, `${name}.py`)],
    go: [join(tree.goPrograms, name)],
    typescript: [process.execPath, join(directory, `${name}.ts`)],
  }[language] as [string, ...string[]]
  return spawn(program, [...programArgs, ...args], {
    env: { ...exampleEnvironment(brokers), ...env },
  })
}

export function exampleEnvironment(brokers: string): NodeJS.ProcessEnv {
  const path = `${join(workingTree.venv, 'bin')}:${process.env['PATH']}`
  const pythonEnv = { PYTHONDONTWRITEBYTECODE: '1' }
  return { ...process.env, ...pythonEnv, PATH: path, NARU_GRPC: brokers }
}

async function preparePython({ root, venv, python, pythonStamp }: ExampleTree): Promise<void> {
  const sources = 'clients/python/{pyproject.toml,src/**/*.py}'
  const hash = createHash('sha256')
  for (const path of globSync(sources, { cwd: root }).sort())
    hash.update(path).update(readFileSync(join(root, path)))
  const digest = hash.digest('hex')
  if (!existsSync(pythonStamp) || !succeeds(python, '-c', 'import naru'))
    await run('python3', ['-m', 'venv', '--clear', venv], { timeoutMs })
  else if (readFileSync(pythonStamp, 'utf8') === digest) return
  rmSync(pythonStamp, { force: true })
  const library = join(root, 'clients', 'python')
  await run(python, ['-m', 'pip', 'install', '--quiet', library], { timeoutMs })
  writeFileSync(pythonStamp, digest)
}

async function prepareGo({ root, goPrograms }: ExampleTree): Promise<void> {
  await run('go', ['-C', join(root, 'examples', 'go'), 'build', '-o', `${goPrograms}/`, './...'], {
    timeoutMs,
  })
}

function succeeds(program: string, ...args: string[]): boolean {
  try {
    execFileSync(program, args, { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
}
