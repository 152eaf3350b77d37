import { fork } from 'node:child_process'
import { once } from 'node:events'
import { Failure } from '@naru/cli-kit'
import { residentMb } from './process-usage.ts'

/** Starts an HTTP server that reports its URL over IPC. */
export async function startServer(
  server: string,
  script: string | URL,
  args: readonly string[],
  flags: readonly string[] = [],
) {
  const child = fork(script, args, {
    execArgv: [...flags],
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  const exited = once(child, 'exit')
  const [ready] = await Promise.race([once(child, 'message'), exited])
  if (!ready?.url) throw new Failure('SERVICE_EXITED', `The ${server} server exited during startup`)
  const pid = child.pid as number
  return {
    server,
    pid,
    url: ready.url as string,
    idleMb: await residentMb(pid),
    async [Symbol.asyncDispose]() {
      child.kill()
      await exited
    },
  }
}
