import { hostGuard } from '@naru/platform/http'
import { expect, it } from 'vitest'
import { browserGuard, type GuardedRequest } from './browser-guard.ts'

const check = browserGuard(
  hostGuard({ listenHost: '0.0.0.0', advertisedHosts: ['Console.example'], allowedHosts: [] }),
)
const guard = (url: string, headers: GuardedRequest['headers']) => {
  const config = { access: url.startsWith('/api/') ? {} : 'public' }
  check({ method: 'GET', headers, routeOptions: { url, config } })
}

it.each([
  'localhost:8080',
  '127.0.0.1:8080',
  '[::1]:8080',
  '10.0.0.7',
  'registry:8081',
  'sql.naru.svc.cluster.local.',
  'console.example',
])('accepts the host %s', (host) => guard('/api/cluster', { host }))

it.each([
  'evil.example:8080',
  'evil.example.',
  'localhost.evil.example',
  '127.0.0.1.evil.example',
  '',
  undefined,
])('rejects the host %s, except for probes', (host) => {
  expect(() => guard('/', { host })).toThrow('allowed.hosts')
  expect(() => guard('/metrics', { host })).toThrow('allowed.hosts')
  guard('/healthz/ready', { host })
})

it.each([
  { 'sec-fetch-site': 'cross-site' },
  { 'sec-fetch-site': 'same-site' },
  { origin: 'http://localhost:3000' },
  { origin: 'null' },
])('rejects an API request with %o, but serves the page', (headers) => {
  expect(() => guard('/api/topics', { host: 'localhost:8080', ...headers })).toThrow('Cross-origin')
  guard('/', { host: 'localhost:8080', ...headers })
})

it.each([{ 'sec-fetch-site': 'same-origin' }, { origin: 'http://localhost:8080' }])(
  'accepts an API request with %o',
  (headers) => guard('/api/topics', { host: 'localhost:8080', ...headers }),
)
