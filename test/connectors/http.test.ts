import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { json } from 'node:stream/consumers'
import { describe, it } from 'vitest'
import { reservePorts } from '../support/reserved-ports.ts'
import { checkSinkContract, checkSourceContract } from './contract.ts'

/** A server whose restart drops its connections, and the requests in flight with them. */
async function serve(listener: RequestListener) {
  const server = createServer(listener)
  const [port] = await reservePorts(1)
  const start = () => once(server.listen(port, '127.0.0.1'), 'listening')
  const stop = async () => {
    server.close().closeAllConnections()
    await once(server, 'close')
  }
  await start()
  return {
    url: `http://127.0.0.1:${port}`,
    restart: async () => void (await stop().then(start)),
    [Symbol.asyncDispose]: stop,
  }
}

describe.concurrent('http connectors', () => {
  it('source delivers every item exactly once through crashes', async () => {
    const items: object[] = []
    await using server = await serve((request, response) => {
      const from = Number(request.url?.slice(1))
      response.end(JSON.stringify(items.slice(from, from + 100)))
    })
    await checkSourceContract({
      config: {
        'connector.class': 'HttpSource',
        url: `${server.url}/\${offset}`,
        topic: 'items',
        'request.interval.ms': '10',
        'retry.backoff.ms': '10',
      },
      guarantee: 'exactly-once',
      topic: 'items',
      write: async (ids) => void items.push(...ids.map((id) => ({ id }))),
      idOf: ({ id }) => id,
      server,
    })
  })

  it('sink delivers every record through crashes', async () => {
    const ids: number[] = []
    await using server = await serve((request, response) => {
      json(request).then(
        (items) => {
          ids.push(...(items as { id: number }[]).map(({ id }) => id))
          response.end()
        },
        () => response.destroy(),
      )
    })
    await checkSinkContract({
      config: {
        'connector.class': 'HttpSink',
        url: server.url,
        'request.body.format': 'json',
        'batch.max.size': '100',
        'retry.backoff.ms': '10',
      },
      guarantee: 'at-least-once',
      read: async () => [...ids],
      server,
    })
  })
})
