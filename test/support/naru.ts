/** Runs the `naru` CLI as a subprocess and captures its exit code and output. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './sources.ts'

export const executable = join(root, 'packages/apps/cli/bin/naru.js')
const defaultTimeoutMs = 30_000
/** The characters of each stream that a timeout prints. */
const maxReported = 20_000

export interface CommandResult {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

export interface NaruOptions {
  readonly input?: string | Buffer
  readonly env?: Readonly<Record<string, string>>
  /** After this time, the process is killed and its output is printed. */
  readonly timeoutMs?: number
  /** The script to run instead of the CLI. */
  readonly script?: string
  /** Node.js flags. */
  readonly node?: readonly string[]
}

/** Runs a command to completion. */
export function naru(args: readonly string[], options: NaruOptions = {}): Promise<CommandResult> {
  const { child, exited } = startNaru(args, options)
  child.stdin.end(options.input ?? '')
  return exited
}

/** Starts a long-running or interactive command. */
export function startNaru(args: readonly string[], options: NaruOptions = {}) {
  const { env = {}, node = [], script = executable, timeoutMs } = options
  checkDemoCluster(args, env)
  const child = spawn(process.execPath, [...node, script, ...args], {
    env: { ...cleanEnvironment(), ...env },
  })
  return monitor(child, timeoutMs)
}

/** Like `startNaru`, but on a pseudo-terminal. */
export function startNaruOnTerminal(
  args: readonly string[],
  { env = {}, timeoutMs }: NaruOptions = {},
) {
  checkDemoCluster(args, env)
  const quotedArgs = [process.execPath, executable, ...args].map((word) => `'${word}'`)
  // Use exec: dash, the default when SHELL is unset, would remain the parent and die on Ctrl-C.
  const child = spawn('script', ['-qec', `exec ${quotedArgs.join(' ')}`, '/dev/null'], {
    env: { ...cleanEnvironment(), TERM: 'xterm-256color', ...env },
  })
  return monitor(child, timeoutMs)
}

/** Left to itself, a demo would kill the brokers of the cluster that the developer is running. */
function checkDemoCluster(args: readonly string[], env: NaruOptions['env'] = {}): void {
  if (args[0] !== 'demo' || args.length === 1) return
  const safeWords = ['--temporary', '-b', '--help', 'scale-out', 'restore']
  const hasOwnCluster = 'INIT_CWD' in env && existsSync(`${env['INIT_CWD']}/.naru`)
  if (hasOwnCluster || args.some((word) => safeWords.includes(word))) return
  throw new Error(`naru ${args.join(' ')} must have --temporary or -b in a test`)
}

function monitor(child: ChildProcessWithoutNullStreams, timeoutMs = defaultTimeoutMs) {
  const output = { stdout: '', stderr: '' }
  const listeners = new Set<() => void>()
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].setEncoding('utf8').on('data', (text: string) => {
      output[name] += text
      for (const listener of listeners) listener()
    })
  }
  child.stdin.on('error', () => {})
  const timer = setTimeout(() => {
    const [stdout, stderr] = [output.stdout, output.stderr].map((text) => text.slice(-maxReported))
    console.error(`Killed after ${timeoutMs} ms: ${child.spawnargs.join(' ')}\n${stdout}${stderr}`)
    child.kill('SIGKILL')
  }, timeoutMs)
  const exited = once(child, 'close').then(([code]): CommandResult => {
    clearTimeout(timer)
    return { code, ...output }
  })
  /** Resolves when the output contains the text. Rejects if the process exits first. */
  const until = (text: string) =>
    new Promise<void>((resolve, reject) => {
      const check = () => {
        if (!`${output.stdout}${output.stderr}`.includes(text)) return
        listeners.delete(check)
        resolve()
      }
      listeners.add(check)
      check()
      void exited.then((result) =>
        reject(new Error(`naru exited without printing "${text}": ${JSON.stringify(result)}`)),
      )
    })
  return { child, exited, until, output }
}

/** The environment without the variables that affect addresses, colors and directories. */
function cleanEnvironment(): NodeJS.ProcessEnv {
  const excluded = /^(NARU_|KAFKA_|CLUSTER_ID$|NO_COLOR$|FORCE_COLOR$|INIT_CWD$|NODE_ENV$|CI$)/
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !excluded.test(name)))
}
