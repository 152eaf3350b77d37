import { examples } from '@naru/cli-kit/program'
import { launchTemporaryCluster } from '@naru/launcher'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { executable } from '../executable.ts'
import { compareLookups, lookupCommand } from '../lookup-comparison.ts'
import { startServer } from '../server-process.ts'

const fields = Array.from({ length: 10 }, (_, index) => ({ name: `field${index}`, type: 'string' }))
const schema = JSON.stringify({ type: 'record', name: 'Order', fields })
const body = JSON.stringify({ schema })

export const command = lookupCommand('registry')
  .description('compare schema lookups on a temporary registry with a bare Fastify route')
  .addHelpText('after', examples('npm run bench -- registry'))

command.action(async (options) => {
  await using cluster = await launchTemporaryCluster({ executable, brokers: 1 })
  await using registry = await startServer(
    'registry',
    executable,
    ['registry', 'start', '--port=0', `--bootstrap=${cluster.bootstrap}`],
    serviceFlags,
  )
  await fetch(`${registry.url}/subjects/orders/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  })
  await compareLookups(registry, { path: '/schemas/ids/1', responseEnd: body }, body, options)
})
