import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTlsServer, type ServerOptions } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { configure, SinkDriver, SourceDriver } from '@naru/connect-api/testing'
import type { Value } from '@naru/data'
import { issueCertificate } from '@naru/platform/tls'
import { describe, expect, it } from 'vitest'
import { httpSink } from './sink.ts'
import { httpSource } from './source.ts'

/** `respond` returns a status, or a JSON body. A 401 quotes the credentials. */
async function serve(respond: (url: URL, body: string) => number | object, tls?: ServerOptions) {
  const requests: string[] = []
  const authorizations: unknown[] = []
  const listener: RequestListener = (request, response) => {
    void text(request).then((body) => {
      requests.push(`${request.method} ${request.url} ${body}`.trim())
      authorizations.push(request.headers.authorization)
      const result = respond(new URL(request.url!, 'http://host'), body)
      if (typeof result === 'number')
        response.writeHead(result).end(result === 401 ? request.headers.authorization : '')
      else response.end(JSON.stringify(result))
    })
  }
  const server = tls ? createTlsServer(tls, listener) : createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http${tls ? 's' : ''}://127.0.0.1:${(server.address() as AddressInfo).port}`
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
      'behavior.on.null.values': 'ignore',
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

  it('takes a tombstone for an invalid record by default', async () => {
    await using sink = new SinkDriver(httpSink, { url: 'http://127.0.0.1:1' })
    await expect(sink.put([record(null, 'k')])).rejects.toThrow('The record is a tombstone')
  })

  it('deletes by key, which cannot escape its path segment', async () => {
    using server = await serve(() => 404)
    const config = { url: `${server.url}/items/\${key}`, 'behavior.on.null.values': 'delete' }
    await using sink = new SinkDriver(httpSink, config, { tolerance: 'all' })
    await sink.put([
      record(null, '../a?b'),
      record(null, '..'),
      record(null),
      record(null, Buffer.of(255)),
    ])
    expect(server.requests).toEqual(['DELETE /items/..%2Fa%3Fb'])
    expect(sink.errors).toHaveLength(3)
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

  it('reports the response to each record, and accounts for the dropped ones', async () => {
    using server = await serve((_, body) => (body === 'bad' ? 400 : { echo: body }))
    const config = { 'behavior.on.error': 'log', 'behavior.on.null.values': 'ignore' }
    await using sink = new SinkDriver(httpSink, { url: server.url, ...config })
    await sink.put([record('a'), record(null), record('bad')])
    expect(sink.results).toMatchObject([{ record: { offset: 0n }, response: '{"echo":"a"}' }])
    expect(sink.dropped.map(({ reason }) => reason)).toEqual(['null value', 'invalid record'])
  })

  it('retries the listed statuses before they take their usual effect', async () => {
    using server = await serve(() => 422)
    const config = { url: server.url, 'retry.on.status.codes': '404,420-', 'max.retries': '2' }
    await using sink = new SinkDriver(httpSink, { ...fast, ...config }, { tolerance: 'all' })
    await sink.put([record('a')])
    expect([server.requests.length, sink.errors.length]).toEqual([3, 1])
  })

  it('renews an OAuth token that the server rejects, and blames no record for one', async () => {
    const tokens = [{ token: 'first' }, { token: 'second' }]
    const statuses = [200, 401, 200, 401]
    using server = await serve(({ pathname }) =>
      pathname === '/token' ? (tokens.shift() ?? 400) : statuses.shift()!,
    )
    const config = {
      url: server.url,
      'auth.type': 'OAUTH2',
      'oauth2.token.url': `${server.url}/token`,
      'oauth2.client.id': 'id',
      'oauth2.client.secret': 's',
      'oauth2.token.property': 'token',
    }
    await using sink = new SinkDriver(httpSink, config, { tolerance: 'all' })
    await sink.put([record('a'), record('b')])
    const basic = `Basic ${btoa('id:s')}`
    expect(server.authorizations).toEqual([
      basic,
      'Bearer first',
      'Bearer first',
      basic,
      'Bearer second',
    ])
    await expect(sink.put([record('c')])).rejects.toThrow('oauth2.token.url returned status 400')
  })

  it('sends its requests through a proxy', async () => {
    using proxy = await serve(() => 200)
    const { hostname, port } = new URL(proxy.url)
    const config = { 'http.proxy.host': hostname, 'http.proxy.port': port }
    await using sink = new SinkDriver(httpSink, { url: 'http://api.invalid/items', ...config })
    await sink.put([record('a')])
    expect(proxy.requests).toEqual(['POST http://api.invalid/items a'])
  })

  it('verifies the server with a trust store, and presents a client certificate', async () => {
    const authority = issueCertificate({ commonName: 'ca' })
    const pair = issueCertificate(
      { commonName: 'peer', hosts: ['127.0.0.1'], key: authority.key },
      authority,
    )
    using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-http-'))
    const [truststore, keystore] = [join(directory.path, 'ca'), join(directory.path, 'client')]
    writeFileSync(truststore, authority.cert)
    writeFileSync(keystore, pair.key + pair.cert)
    using server = await serve(() => 200, { ...pair, ca: authority.cert, requestCert: true })
    const config = {
      url: server.url,
      'max.retries': '0',
      'https.ssl.truststore.location': truststore,
    }
    await using anonymous = new SinkDriver(httpSink, config)
    await expect(anonymous.put([record('a')])).rejects.toMatchObject({ name: 'RetriableError' })
    await using sink = new SinkDriver(httpSink, { ...config, 'ssl.keystore.location': keystore })
    await sink.put([record('b')])
    expect(server.requests).toEqual(['POST / b'])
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

  it('reads each entity into its own topic, from its own offset', async () => {
    const lists: Record<string, string[]> = { '/a': ['a0', 'a1'], '/b': ['b0'] }
    using server = await serve((url) =>
      lists[url.pathname]!.slice(Number(url.searchParams.get('n'))),
    )
    await using source = new SourceDriver(httpSource, {
      url: `${server.url}/\${entityName}`,
      'topic.name.pattern': `t-\${entityName}`,
      'entity.names': 'a,b',
      'http.request.parameters': `n=\${offset}`,
    })
    expect((await source.read(3)).map(({ topic }) => topic)).toEqual(['t-a', 't-a', 't-b'])
    await source.commit()
    await source.stop()
    lists['/b']!.push('b1')
    expect(await source.read(1)).toMatchObject([{ topic: 't-b', value: { value: 'b1' } }])
  })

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
