import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { silentLogger } from '@naru/base'
import { expect, it } from 'vitest'
import { appendChange } from '../commit/snapshots.ts'
import type { Properties } from '../spec/metadata.ts'
import { InstantClock } from '../testing/harness.ts'
import { RestCatalog } from './rest-catalog.ts'

const id = 2n ** 63n - 1n
const table = `{"metadata":{"format-version":2,"current-snapshot-id":${id}}}`
const noChange = { requirements: [], updates: [] }

async function connect(
  properties: Properties,
  respond: (request: Request) => Response | Promise<Response>,
  config: object = {},
) {
  const clock = new InstantClock()
  const requests: string[] = []
  const fetch = async (url: string, init?: RequestInit) => {
    const request = new Request(url, init)
    const parts = [init?.method, url, request.headers.get('authorization'), init?.body]
    requests.push(parts.filter(Boolean).join(' '))
    return url.includes('/v1/config') ? Response.json(config) : respond(request)
  }
  const context = { clock, logger: silentLogger, signal: new AbortController().signal, fetch }
  const catalog = await RestCatalog.connect({ uri: 'http://c/api/', ...properties }, context)
  return { catalog, requests, clock }
}

it('follows the configuration of the catalog, and keeps 64-bit ids exact', async () => {
  const { catalog, requests } = await connect(
    { warehouse: 's3://w', prefix: 'mine', token: 'T' },
    () => new Response(table),
    { defaults: { token: 'other' }, overrides: { prefix: 'ws/1' } },
  )
  const metadata = await catalog.load('a.b c.t')
  const snapshot = { 'snapshot-id': id - 1n, 'timestamp-ms': 1 }
  await catalog.commit('a.b c.t', appendChange(metadata!, 'main', snapshot, {}))
  expect(requests.slice(0, 2)).toEqual([
    'GET http://c/api/v1/config?warehouse=s3%3A%2F%2Fw Bearer T',
    'GET http://c/api/v1/ws/1/namespaces/a%1Fb%20c/tables/t Bearer T',
  ])
  expect(requests[2]).toContain(`"ref":"main","snapshot-id":${id}}`)
  expect(requests[2]).toContain(`"snapshot":{"snapshot-id":${id - 1n},`)
})

it('renews an OAuth2 token before it expires, and after it is revoked', async () => {
  let issued = 0
  let isRevoked = false
  const { catalog, requests, clock } = await connect({ credential: 'me:a:b' }, ({ url }) => {
    if (!url.endsWith('/oauth/tokens'))
      return new Response(table, { status: isRevoked ? 401 : 200 })
    isRevoked = false
    return Response.json({ access_token: `t${++issued}`, expires_in: 100 })
  })
  const tokenOfLoad = async () => (await catalog.load('db.t')) && requests.at(-1)?.split(' ').at(-1)
  expect(requests[0]).toBe(
    'POST http://c/api/v1/oauth/tokens grant_type=client_credentials&client_id=me&client_secret=a%3Ab&scope=catalog',
  )
  expect(await tokenOfLoad()).toBe('t1')
  clock.timeMs += 95_000
  expect(await tokenOfLoad()).toBe('t2')
  isRevoked = true
  expect(await tokenOfLoad()).toBe('t3')
})

it.each([
  [409, '', 'conflict'],
  [400, 'Cannot add snapshot with sequence number 3', 'conflict'],
  [500, '', 'unknown'],
  [504, '', 'unknown'],
  [0, '', 'unknown'],
])('takes status %i of a commit %s for the outcome %s', async (status, body, outcome) => {
  const { catalog, requests } = await connect({}, () =>
    status === 0 ? Promise.reject(new Error('reset')) : new Response(body, { status }),
  )
  expect(await catalog.commit('db.t', noChange)).toBe(outcome)
  expect(requests).toHaveLength(2)
})

it("fails with the catalog's reason for a rejection", async () => {
  const denied = () => Response.json({ error: { message: 'read only' } }, { status: 403 })
  const { catalog } = await connect({}, denied)
  await expect(catalog.commit('db.t', noChange)).rejects.toMatchObject({
    name: 'ConnectError',
    message: 'Committing to table db.t failed with HTTP 403: read only',
  })
})

it('signs with the credentials that are vended for the longest prefix, and renews them', async () => {
  const seen: string[] = []
  await using store = createServer(({ headers }, response) => {
    const keyId = /Credential=(\w+)/.exec(headers.authorization ?? '')?.[1]
    seen.push(`${keyId} ${headers['x-amz-security-token']}`)
    response.end()
  }).listen(0, '127.0.0.1')
  await once(store, 'listening')
  let vended = 0
  const credentials = (prefix: string, keyId: string) => ({
    prefix,
    config: {
      's3.access-key-id': keyId,
      's3.secret-access-key': 'secret',
      's3.session-token': `session${vended}`,
      's3.session-token-expires-at-ms': String(Date.now() + (vended === 1 ? 1000 : 3_600_000)),
    },
  })
  const { catalog } = await connect({ 's3.access-key-id': 'configured' }, () => {
    vended++
    return Response.json({
      config: { 's3.endpoint': `http://127.0.0.1:${(store.address() as AddressInfo).port}` },
      'storage-credentials': [
        credentials('s3://lake', 'bucket'),
        credentials('s3://lake/t/', 'table'),
        credentials('s3://lake/t/other', 'other'),
      ],
    })
  })
  using files = catalog.filesOf('db.t')
  for (let count = 0; count < 3; count++) await files.write('s3://lake/t/data/a', Buffer.of(1))
  expect(seen.at(-1)).toBe('table session2')
  expect(vended).toBe(2)
  await expect(files.read('gs://lake/a')).rejects.toThrow('must be in S3, got gs://lake/a')
})

it('signs requests as botocore does, and moves the token to another header', async () => {
  const properties = {
    warehouse: 'arn:aws/b',
    token: 'T',
    'rest.sigv4-enabled': 'true',
    'rest.signing-name': 's3tables',
    'rest.signing-region': 'eu-west-1',
    'rest.access-key-id': 'K',
    'rest.secret-access-key': 'S',
    'rest.session-token': 'V',
  }
  const respond = ({ headers }: Request) => {
    expect(headers.get('original-authorization')).toBe('Bearer T')
    expect(headers.get('x-amz-security-token')).toBe('V')
    return new Response(table)
  }
  const overrides = { prefix: 'arn%3Aaws%2Fb' }
  const { catalog, requests } = await connect(properties, respond, { overrides })
  expect(await catalog.commit('db.t', noChange)).toBe('committed')
  expect(requests.map((request) => /Signature=(\w+)/.exec(request)?.[1])).toEqual([
    '33afbd6c6268d30161f3927d1289d524ef681f1cdb01a5abc68bfb76b9b512b5',
    '30ecedebf002efe8360e5b7cc5994269c5d7b69f58d08f06de3e3f3884eb2c31',
  ])
})

it('says that a new table is not staged, as S3 Tables and Nessie require', async () => {
  const { catalog, requests } = await connect({}, () => new Response(table))
  await catalog.create('db.t', { schema: {}, spec: {}, properties: {} } as never)
  expect(requests.at(-1)).toContain('"stage-create":false')
})
