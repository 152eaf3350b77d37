// Usage: main.ts MODULE
// Runs the commands of a program, with a JSON line per request and result.
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { runProgram } from '@naru/cli-kit/program'

const { program } = await import(process.argv[2] as string)
const requests = process.stdin
const respond = process.stdout.write.bind(process.stdout)
const initialEnv = { ...process.env }

/** Returns a function that returns the text written since this call. */
function capture(stream: NodeJS.WriteStream): () => string {
  const chunks: Buffer[] = []
  stream.write = (chunk: string | Uint8Array) => {
    chunks.push(Buffer.from(chunk))
    return true
  }
  return () => Buffer.concat(chunks).toString()
}

/** Undoes what the previous command has left in the process. */
function reset(env: Record<string, string>): void {
  for (const name of Object.keys(process.env)) delete process.env[name]
  Object.assign(process.env, initialEnv, env)
  Object.defineProperty(process, 'stdin', { value: Readable.from([]), configurable: true })
  for (const signal of ['SIGINT', 'SIGTERM']) process.removeAllListeners(signal)
  for (const stream of [process.stdout, process.stderr]) stream.removeAllListeners('error')
  process.exitCode = 0
}

for await (const line of createInterface(requests)) {
  const { args, env } = JSON.parse(line)
  reset(env)
  const stdout = capture(process.stdout)
  const stderr = capture(process.stderr)
  await runProgram(program(), args)
  // A command that leaks a socket or a timer hangs here, as it would in a process of its own.
  requests.unref()
  await once(process, 'beforeExit')
  requests.ref()
  respond(`${JSON.stringify({ code: process.exitCode, stdout: stdout(), stderr: stderr() })}\n`)
}
