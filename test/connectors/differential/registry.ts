/** A schema registry behind a proxy that can fail. */
import { once } from 'node:events'
import { createServer, request as forward, type Server } from 'node:http'
import { reservePort } from '../../support/reserved-ports.ts'
import { ServiceProcess } from '../../support/service-process.ts'
import type { RoundSettings } from './settings.ts'

type Outage = RoundSettings['outage']

export class Registry implements AsyncDisposable {
  readonly url: string
  readonly #process: ServiceProcess
  readonly #port: number
  readonly #proxy: Server
  #outage: Outage | undefined

  private constructor(process: ServiceProcess, port: number) {
    this.url = `http://127.0.0.1:${port}`
    this.#process = process
    this.#port = port
    this.#proxy = createServer((request, response) => {
      if (this.#outage !== undefined) {
        const status = this.#outage === '404' ? 404 : 503
        return response.writeHead(status, { 'content-type': 'text/html' }).end('<h1>Sorry</h1>')
      }
      const { method, headers } = request
      const upstream = forward(process.url + request.url, { method, headers }, (result) =>
        result.pipe(response.writeHead(result.statusCode ?? 502, result.headers)),
      )
      return request.pipe(upstream.on('error', () => response.destroy()))
    })
  }

  static async start(bootstrap: string): Promise<Registry> {
    const port = await reservePort()
    const registry = new Registry(await ServiceProcess.start('registry', bootstrap), port)
    await registry.restore()
    return registry
  }

  fail(outage: Outage): void {
    this.#outage = outage
    if (outage === 'refused') this.#proxy.close().closeAllConnections()
  }

  async restore(): Promise<void> {
    this.#outage = undefined
    if (!this.#proxy.listening) await once(this.#proxy.listen(this.#port, '127.0.0.1'), 'listening')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.fail('refused')
    await this.#process[Symbol.asyncDispose]()
  }
}
