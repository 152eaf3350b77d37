import { expect, it } from 'vitest'
import { services } from '../services/service-table.ts'
import { portsOf, servicePort } from './port-layout.ts'
import { leasePorts } from './port-lease.ts'

it('leases disjoint ports although no broker listens on them', async () => {
  using stack = new DisposableStack()
  const leases = await Promise.all(
    Array.from({ length: 80 }, async () => stack.use(await leasePorts(3))),
  )
  const ports = leases.flatMap(({ basePort }) =>
    [1, 2, 3].flatMap((nodeId) => Object.values(portsOf(nodeId, basePort))),
  )
  expect(new Set(ports).size).toBe(80 * 3 * 4)
  const servicePorts = leases.flatMap(({ basePort }) =>
    services.map(({ defaultPort }) => servicePort(defaultPort, basePort)),
  )
  expect(servicePorts.filter((port) => ports.includes(port))).toEqual([])
})
