import { join } from 'node:path'
import { ServerProcess } from './server-process.ts'
import { root } from './sources.ts'

/** `naru NAME start`, by default on a free port. */
export class ServiceProcess extends ServerProcess implements AsyncDisposable {
  url = ''

  /** `settings` are `key=value`. */
  static async start(
    name: string,
    bootstrap: string,
    settings: readonly string[] = [],
    port = 0,
  ): Promise<ServiceProcess> {
    const service = new ServiceProcess(
      [
        name,
        'start',
        '-b',
        bootstrap,
        '--port',
        String(port),
        ...settings.flatMap((setting) => ['--set', setting]),
      ],
      [join(root, 'packages/apps/cli/bin/naru.js')],
    )
    await service.ready
    service.url = String(service.events('service-ready')[0]?.['url'])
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
