import { serviceFlagsOf } from '@naru/runtime/v8-flags'
import { executable } from './naru.ts'
import { ServerProcess } from './server-process.ts'

/** `naru NAME start`, by default on a free port. */
export class ServiceProcess extends ServerProcess implements AsyncDisposable {
  url = ''

  /** `settings` are `key=value`. */
  static async start(
    name: string,
    bootstrap: string,
    settings: readonly string[] = [],
    port = 0,
    env: NodeJS.ProcessEnv = {},
  ): Promise<ServiceProcess> {
    const flags = settings.flatMap((setting) => ['--set', setting])
    const service = new ServiceProcess(['-b', bootstrap, '--port', String(port), ...flags], {
      program: [executable, name, 'start'],
      execArgv: serviceFlagsOf(name),
      env,
    })
    service.url = (await service.ready).url as string
    return service
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.terminate('SIGKILL')
  }
}

/** Sends a request such as `GET /subjects`, and returns the JSON of the response. */
export async function callJson({ url }: { readonly url: string }, line: string, body?: object) {
  const [method, path] = line.split(' ') as [string, string]
  const content = body && {
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }
  return JSON.parse(await (await fetch(url + path, { method, ...content })).text())
}
