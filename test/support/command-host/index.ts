/** Runs CLI commands in one process, because loading the modules is most of a command's cost. */
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll } from 'vitest'
import { within } from '../eventually.ts'
import { type CommandResult, executable, type NaruOptions, naru, startNaru } from '../naru.ts'
import { isExtended } from '../run-length.ts'
import { root } from '../sources.ts'

type CommandOptions = Pick<NaruOptions, 'env' | 'input' | 'timeoutMs'>

const cli = { script: executable, program: join(root, 'packages/apps/cli/src/program.ts') }
const maxLifetimeMs = 3_600_000

function startHost(program: string) {
  const script = join(import.meta.dirname, 'main.ts')
  const { child, exited } = startNaru([program], { script, timeoutMs: maxLifetimeMs })
  return { child, exited, results: createInterface(child.stdout) }
}

/**
 * Returns a function like `naru` whose commands share a process until the test file ends, and run
 * one at a time. A command with input, and every command of the extended form, has its own process.
 * Use `naru` for servers, signals and commands that must overlap.
 */
export function useCommandHost({ script, program } = cli) {
  let host: ReturnType<typeof startHost> | undefined
  let previous: Promise<unknown> = Promise.resolve()

  async function stop(): Promise<void> {
    host?.child.kill('SIGKILL')
    await host?.exited
    host = undefined
  }

  async function run(args: readonly string[], options: CommandOptions): Promise<CommandResult> {
    const { env, timeoutMs = 60_000 } = options
    host ??= startHost(program)
    host.child.stdin.write(`${JSON.stringify({ args, env })}\n`)
    const crashed = host.exited.then(({ code, stderr }) => {
      throw new Error(`The host exited with ${code} during "${args.join(' ')}": ${stderr}`)
    })
    const response = Promise.race([once(host.results, 'line'), crashed])
    const [line] = await within(timeoutMs, args.join(' '), response)
    return JSON.parse(line)
  }

  afterAll(stop)
  return (args: readonly string[], options: CommandOptions = {}): Promise<CommandResult> => {
    if (isExtended || options.input?.length) return naru(args, { ...options, script })
    const result = previous.then(() => run(args, options))
    previous = result.catch(stop)
    return result
  }
}
