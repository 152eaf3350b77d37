import { ForkedServer, serviceExitFailure } from '@naru/launcher'

/** Starts an HTTP server that reports its URL over IPC. */
export async function startServer(
  server: string,
  executable: string,
  args: readonly string[],
  flags: readonly string[] = [],
) {
  const child = new ForkedServer<{ url: string }>({ args, execArgv: flags }, {}, { executable })
  const description = `${server} server`
  const { url, pid } = await child.started((exit) => serviceExitFailure({ description }, exit))
  return {
    pid,
    url,
    async [Symbol.asyncDispose]() {
      child.stop()
      await child.exited
    },
  }
}
