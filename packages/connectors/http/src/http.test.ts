import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { configure, SinkDriver, SourceDriver } from '@naru/connect-api/testing'
import type { Value } from '@naru/data'
import { describe, expect, it } from 'vitest'
import { httpSink } from './sink.ts'
import { httpSource } from './source.ts'

/** `respond` returns a status, or a JSON body. A 401 quotes the credentials. */
async function serve(respond: (url: URL, body: string) => number | object) {
  const requests: string[] = []
  const authorizations: unknown[] = []
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      requests.push(`${request.method} ${request.url} ${body}`.trim())
      authorizations.push(request.headers.authorization)
      const result = respond(new URL(request.url!, 'http://host'), body)
      if (typeof result === 'number')
        response.writeHead(result).end(result === 401 ? request.headers.authorization : '')
      else response.end(JSON.stringify(result))
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return {
    url,
    requests,
    authorizations,
    [Symbol.dispose]: () => void server.close().closeAllConnections(),
  }
}

const fast = { 'retry.backoff.ms': '1' }
const record = (value: Value, key: Value = null) => ({
  key: { schema: null, value: key },
  value: { schema: null, value },
})

describe('http sink', () => {
  it('sends batches in order, and retries transient statuses', async () => {
    const statuses = [503, 429]
    using server = await serve(() => statuses.shift() ?? 204)
    const config = {
      'http.api.url': `${server.url}/\${topic}`,
      'request.body.format': 'json',
      'batch.max.size': '2',
      'auth.type': 'BEARER',
      'bearer.token': 't',
    }
    await using sink = new SinkDriver(httpSink, { ...fast, ...config })
    await sink.put([record({ id: 1 }), record(null), record('a'), record(2n ** 60n)])
    expect(server.requests.slice(2)).toEqual([
      'POST /test [{"id":1},"a"]',
      'POST /test [1152921504606846976]',
    ])
    expect(server.authorizations[0]).toBe('Bearer t')
  })

  it('reports only the records at fault in a rejected batch', async () => {
    using server = await serve((_, body) => (body.includes('bad') ? 422 : 200))
    await using sink = new SinkDriver(
      httpSink,
      { url: server.url, 'batch.max.size': '9' },
      { tolerance: 'all' },
    )
    await sink.put([record('a'), record('bad'), record('c')])
    expect(server.requests).toEqual(['POST / a,bad,c', 'POST / a', 'POST / bad', 'POST / c'])
    expect(sink.errors.map(({ record }) => record.offset)).toEqual([1n])
  })

  it('deletes by key, which cannot escape its path segment', async () => {
    using server = await serve(() => 404)
    const config = { url: `${server.url}/items/\${key}`, 'behavior.on.null.values': 'delete' }
    await using sink = new SinkDriver(httpSink, config, { tolerance: 'all' })
    await sink.put([record(null, '../a?b'), record(null, '..'), record(null)])
    expect(server.requests).toEqual(['DELETE /items/..%2Fa%3Fb'])
    expect(sink.errors).toHaveLength(2)
  })

  it.each([
    [401, { name: 'ConnectError', hint: 'Check auth.type and the credentials' }],
    [302, { name: 'ConnectError', hint: 'Check url; redirects are not followed' }],
    [500, { name: 'RetriableError' }],
  ])('does not skip records on status %i, even if errors are tolerated', async (status, error) => {
    using server = await serve(() => status)
    await using sink = new SinkDriver(
      httpSink,
      { ...fast, url: server.url, 'max.retries': '1' },
      { tolerance: 'all' },
    )
    await expect(sink.put([record('a')])).rejects.toMatchObject(error)
  })

  it.each([
    { headers: 'Authorization: Bearer the-token' },
    { 'auth.type': 'basic', 'connection.user': 'user', 'connection.password': 'password' },
  ])('hides the credentials that a response quotes %#', async (config) => {
    using server = await serve(() => 401)
    await using sink = new SinkDriver(httpSink, { url: server.url, ...config })
    await expect(sink.put([record('a')])).rejects.toThrow(/status 401: \w+ \[hidden]$/)
  })

  it('rejects malformed headers without quoting them', () => {
    expect(() => configure(httpSink, { url: 'http://host', headers: 'secret' })).toThrow(
      /^headers must have the form Name:value\|Name:value$/,
    )
  })
})

describe('http source', () => {
  const pages = (items: readonly object[], from: number) => ({
    items: items.slice(from, from + 2),
    next: from + 2 < items.length ? from + 2 : null,
  })

  it.each([
    ['simple_incrementing', {}],
    ['chaining', { 'http.offset.json.pointer': '/id', 'http.initial.offset': '' }],
    ['cursor_pagination', { 'http.next.page.json.pointer': '/next' }],
  ])(
    'reads each item of a growing list once, across a restart, in mode %s',
    async (mode, extra) => {
      const items = [0, 1, 2].map((id) => ({ id }))
      using server = await serve((url) => pages(items, Number(url.searchParams.get('from'))))
      await using source = new SourceDriver(httpSource, {
        url: `${server.url}?from=\${offset}`,
        topic: 'items',
        'http.offset.mode': mode,
        'http.response.data.json.pointer': '/items',
        'http.key.json.pointer': '/id',
        'request.interval.ms': '1',
        ...extra,
      })
      const keys = async (count: number) => (await source.read(count)).map(({ key }) => key.value)
      expect(await keys(3)).toEqual(['0', '1', '2'])
      await source.commit()
      await source.stop()
      items.push({ id: 3 }, { id: 4 })
      expect(await keys(2)).toEqual(['3', '4'])
    },
  )

  it('fails on an oversized response', async () => {
    using server = await serve(() => ['a long item'])
    await using source = new SourceDriver(httpSource, {
      url: server.url,
      topic: 'items',
      'http.offset.mode': 'none',
      'max.response.bytes': '8',
    })
    await expect(source.read(1)).rejects.toThrow('exceeds 8 bytes')
  })

  it('rejects a URL that would repeat the same page', () => {
    expect(() => configure(httpSource, { url: 'http://host/items', topic: 'items' })).toThrow(
      'requires the placeholder',
    )
  })
})
