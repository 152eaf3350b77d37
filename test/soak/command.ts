/** Runs a script of package.json or Vitest, and formats the shell command that does the same. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../support/sources.ts'

export interface Command {
  /** A script of package.json. Undefined selects Vitest. */
  readonly script?: string
  readonly args: readonly string[]
  readonly env?: Readonly<Record<string, string>>
}

export interface RunOptions {
  /** Receives `output.log`, and serves as the command's temporary directory. */
  readonly directory: string
  /** Stops the command. */
  readonly signal: AbortSignal
}

/** The time that a stopped command gets to kill its servers and unmount its disks. */
const gracePeriodMs = 10_000

export const scripts: Readonly<Record<string, string>> = JSON.parse(
  readFileSync(join(root, 'package.json'), 'utf8'),
).scripts

/** The path of the program that a script runs. */
export function entryPointOf(script: string): string {
  const [, path] = /exec node (\S+)$/.exec(scripts[script] ?? '') ?? []
  if (path === undefined) throw new Error(`Script ${script} must end with "exec node PATH"`)
  return path
}

export function formatCommand({ script, args, env = {} }: Command): string {
  const quote = (word: string) =>
    /^[\w=./:-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`
  const variables = Object.entries(env).map(([name, value]) => `${name}=${quote(value)}`)
  const program = script === undefined ? 'npx --no-install vitest' : `npm run ${script} --`
  return [...variables, program, ...args.map(quote)].join(' ')
}

/** Resolves once the command has exited and its process group has been killed. */
export async function runCommand(
  { script, args, env }: Command,
  { directory, signal }: RunOptions,
): Promise<{ isSuccess: boolean; output: string }> {
  const program = script === undefined ? 'node_modules/.bin/vitest' : entryPointOf(script)
  const logFile = join(directory, 'output.log')
  const log = openSync(logFile, 'w')
  const child = spawn(process.execPath, [program, ...args], {
    cwd: root,
    env: { ...process.env, ...env, TMPDIR: directory, NO_COLOR: '1' },
    stdio: ['ignore', log, log],
    detached: true,
  })
  closeSync(log)
  await once(child, 'spawn')
  const signalAll = (name: NodeJS.Signals) => signalGroup(child.pid as number, name)
  let killTimer: NodeJS.Timeout | undefined
  const stop = () => {
    signalAll('SIGINT')
    killTimer = setTimeout(signalAll, gracePeriodMs, 'SIGKILL')
  }
  signal.addEventListener('abort', stop)
  const [code] = await once(child, 'exit')
  signal.removeEventListener('abort', stop)
  clearTimeout(killTimer)
  // A command that has crashed leaves its servers running.
  signalAll('SIGKILL')
  return { isSuccess: code === 0, output: readFileSync(logFile, 'utf8') }
}

function signalGroup(leaderPid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-leaderPid, signal)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
