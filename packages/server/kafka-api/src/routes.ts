import { closeConnection, type Route } from '@naru/network'
import { type apis, errorResponse } from '@naru/protocol'
import { declareActions } from './actions.ts'
import { withChangeAudit } from './change-audit.ts'
import { withEmptyProduceCheck } from './empty-produce.ts'
import { createHandlers } from './handlers/index.ts'
import { NewPartitionGate } from './new-partitions.ts'
import { withPartialDenials } from './partial-denials.ts'
import type { Ports } from './ports.ts'
import { responseSkeletons } from './response-skeletons.ts'

/** Joins the handler, actions and error response of each API. A missing one is a compile error. */
export function createRoutes(ports: Ports): Route[] {
  const { access } = ports
  const handlers = createHandlers(ports)
  const actions = declareActions(ports)
  const newPartitions = new NewPartitionGate(ports)
  return (Object.keys(handlers) as (keyof typeof apis)[]).map((name) => {
    const route: Route = {
      ...handlers[name],
      actions: actions[name],
      deny(request, apiVersion, { code, message }) {
        const skeleton = responseSkeletons[name](request as never)
        if (skeleton === closeConnection) return closeConnection
        const fields = { errorCode: code, errorMessage: message }
        return errorResponse(handlers[name].api, apiVersion, skeleton, fields) as object
      },
    }
    const authorized =
      access &&
      withPartialDenials(name, withChangeAudit(name, route, access, ports.executor), access)
    return withEmptyProduceCheck(name, newPartitions.guard(name, authorized ?? route))
  })
}
