/** Runs Kafka's admin tools in one JVM, because a tool spends most of its time on starting. */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll } from 'vitest'
import { within } from './eventually.ts'
import { javaOptions, type Tool, tools } from './java-tools.ts'

/** The other tools need standard input or shutdown hooks. */
type AdminTool = Exclude<Tool, `console-${string}` | 'verifiable-producer'>

const timeoutMs = 180_000

/**
 * Returns a function like `javaTool`, whose calls run one at a time. The JVM starts with the first
 * call, and ends with the enclosing suite or file.
 */
export function useAdminTools(): (name: AdminTool, args: readonly string[]) => Promise<string> {
  let runner: ReturnType<typeof startRunner> | undefined
  let previous: Promise<unknown> = Promise.resolve()
  afterAll(stop)

  function stop(): void {
    runner?.child.kill('SIGKILL')
    runner = undefined
  }

  async function exchange(command: readonly string[]): Promise<string> {
    runner ??= startRunner()
    runner.child.stdin.write(`${command.join('\0')}\n`)
    try {
      const line = await within(timeoutMs, command.join(' '), runner.lines.next())
      if (line.done) throw new Error(`The JVM exited during ${command.join(' ')}`)
      return line.value
    } catch (error) {
      // The next call would otherwise receive the result of this one.
      stop()
      throw error
    }
  }

  return async (name, args) => {
    const result = previous.then(() => exchange([tools[name], ...args]))
    previous = result.catch(() => {})
    const [status, ...outputs] = (await result).split(' ')
    const [stdout = '', stderr] = outputs.map((text) => Buffer.from(text, 'base64').toString())
    if (status === '0') return stdout
    throw new Error(`${name} ${args.join(' ')} exited with ${status}:\n${stderr}${stdout}`)
  }
}

function startRunner() {
  const args = [...javaOptions(), join(import.meta.dirname, 'ToolRunner.java')]
  const child = spawn('java', args, { stdio: ['pipe', 'pipe', 'inherit'] })
  // The end of the output reports an exit.
  child.stdin.on('error', () => {})
  return { child, lines: createInterface(child.stdout)[Symbol.asyncIterator]() }
}
