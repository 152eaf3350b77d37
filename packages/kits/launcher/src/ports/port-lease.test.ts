import { expect, it } from 'vitest'
import { portsOf } from './port-layout.ts'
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
})
