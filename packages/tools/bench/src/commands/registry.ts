import { launchTemporaryCluster } from '@naru/cli/temporary-cluster'
import { entryPoint } from '@naru/cli/toolkit'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { compareLookups, type LookupOptions } from '../lookup-comparison.ts'
import { startServer } from '../server-process.ts'

export { view } from '../lookup-comparison.ts'

const fields = Array.from({ length: 10 }, (_, index) => ({ name: `field${index}`, type: 'string' }))
const schema = JSON.stringify({ type: 'record', name: 'Order', fields })
const body = JSON.stringify({ schema })

export async function run(options: LookupOptions): Promise<void> {
  await using cluster = await launchTemporaryCluster({ brokers: 1 })
  await using registry = await startServer(
    'registry',
    entryPoint,
    ['registry', 'start', '--port=0', `--bootstrap=${cluster.bootstrap}`],
    serviceFlags,
  )
  await fetch(`${registry.url}/subjects/orders/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  })
  await compareLookups(registry, { path: '/schemas/ids/1', responseEnd: body }, body, options)
}
