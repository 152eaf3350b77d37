import { defineHandler } from '@naru/network'
import { apis } from '@naru/protocol'
import { errorFields } from '../error-fields.ts'
import type { Ports } from '../ports.ts'

export function unregisterBroker({ cluster }: Pick<Ports, 'cluster'>) {
  return defineHandler(apis.unregisterBroker, async ({ brokerId }) => {
    return errorFields(await cluster.unregisterBroker(brokerId))
  })
}
