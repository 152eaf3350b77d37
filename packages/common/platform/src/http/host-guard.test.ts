import { expect, it } from 'vitest'
import { hostGuard } from './host-guard.ts'

const own = ['localhost:80', 'LOCALHOST.', '127.0.0.1:80', '[::1]:80', '10.0.0.7', 'own.example:80']
const containers = ['registry:8081', 'sql.naru.svc.cluster.local.', 'host.docker.internal']
const foreign = [
  'neighbor.local',
  'evil.example.',
  'localhost.evil.example',
  '127.0.0.1.evil.example',
  '',
  undefined,
]
const all = [...own, ...containers, ...foreign]

function accepted(listenHost: string, allowedHosts = [''], isProbe = false) {
  const guard = hostGuard({ listenHost, advertisedHosts: ['Own.example'], allowedHosts })
  return all.filter((host) => guard(host, { isProbe }))
}

it.each(['localhost', '127.0.0.1', '127.8.0.2', '::1', '[::1]'])(
  'accepts only addresses, localhost and configured names on %s',
  (listenHost) => {
    expect(accepted(listenHost)).toEqual(own)
    expect(accepted(listenHost, [], true)).toEqual(own)
    expect(accepted(listenHost, [' Registry'])).toEqual([...own, 'registry:8081'])
    expect(accepted(listenHost, ['*'])).toEqual(all)
  },
)

it.each(['', '0.0.0.0', '[::]', '10.0.0.7'])(
  'accepts probes on "%s", and container names unless names are listed',
  (listenHost) => {
    expect(accepted(listenHost)).toEqual([...own, ...containers])
    expect(accepted(listenHost, ['registry'])).toEqual([...own, 'registry:8081'])
    expect(accepted(listenHost, ['registry'], true)).toEqual(all)
  },
)
