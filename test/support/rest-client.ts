import { restProxy } from '@naru/rest-proxy'
import { type ServiceConfig, startService } from '@naru/service-kit'
import { expect } from 'vitest'
import { eventually } from './eventually.ts'

export interface RestRecord {
  readonly value: unknown
  readonly partition: number
  readonly offset: number
}

export const embedded = (format: string) => ({
  'content-type': `application/vnd.kafka.${format}.v2+json`,
})

/** A proxy in this process. */
export async function startProxy(
  bootstrap: string,
  config: Partial<ServiceConfig<typeof restProxy.keys>> = {},
) {
  const service = await startService(restProxy, {
    config: { 'bootstrap.servers': bootstrap, ...config },
  })
  return Object.assign(new RestClient(service.url), {
    [Symbol.asyncDispose]: () => service[Symbol.asyncDispose](),
  })
}

/** Calls the REST proxy, or the part of it below `url`. */
export class RestClient {
  readonly url: string

  constructor(url: string) {
    this.url = url
  }

  /** `lines` are the JSON documents of the response, and `body` is the first. */
  async call(line: string, content?: object | string, headers = {}) {
    const [method, path = ''] = line.split(' ') as [string, string?]
    const response = await fetch(this.url + path, {
      method,
      headers: { 'content-type': 'application/json', ...headers },
      body: typeof content === 'string' ? content : JSON.stringify(content),
    })
    const text = await response.text()
    const lines = text
      .split('\r\n')
      .filter(Boolean)
      .map((json) => JSON.parse(json))
    return { status: response.status, text, lines, body: lines[0] }
  }

  async errorCode(...args: Parameters<RestClient['call']>): Promise<number | undefined> {
    return (await this.call(...args)).body?.error_code
  }

  async v3(): Promise<RestClient> {
    return new RestClient((await this.call('GET /v3/clusters')).body.data[0].metadata.self)
  }

  async consumer(group: string, settings = {}): Promise<RestClient> {
    const defaults = { format: 'json', 'auto.offset.reset': 'earliest' }
    const { body, status, text } = await this.call(`POST /consumers/${group}`, {
      ...defaults,
      ...settings,
    })
    expect(status, text).toBe(200)
    return new RestClient(body.base_uri)
  }

  /** Polls a consumer until it has returned at least `count` records. */
  read(count: number, query = ''): Promise<RestRecord[]> {
    const records: RestRecord[] = []
    return eventually(`${count} records`, async () => {
      const { status, text, body } = await this.call(`GET /records?${query}`)
      expect(status, text).toBe(200)
      return records.push(...body) >= count ? records : undefined
    })
  }

  /** Reads an event stream to its end. `whileOpen` runs once it has started. */
  async events(topic: string, query: string, lastEventId = '', whileOpen = async () => {}) {
    const response = await fetch(`${this.url}/topics/${topic}/events?${query}`, {
      headers: { 'last-event-id': lastEventId },
    })
    await whileOpen()
    const text = await response.text()
    const records = (text.match(/(?<=^data: )\[.*/gm) ?? []).flatMap((data): RestRecord[] =>
      JSON.parse(data),
    )
    return { status: response.status, text, records, id: text.match(/(?<=^id: ).*/gm)?.at(-1) }
  }

  async gauge(name: string): Promise<number> {
    const text = await (await fetch(`${this.url}/metrics`)).text()
    return Number(new RegExp(`^naru_rest_${name} (.*)`, 'm').exec(text)?.[1])
  }

  async untilGauge(name: string, value: number): Promise<void> {
    await eventually(
      `${name} = ${value}`,
      async () => (await this.gauge(name)) === value || undefined,
    )
  }
}
