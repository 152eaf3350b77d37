import type { NodeId } from '@naru/model'
import { array, string, struct } from '@naru/protocol'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'

const restartProblems = defineOperation({
  name: 'restartProblems',
  request: struct({}),
  response: struct({ problems: array(string) }),
  timeoutMs: 2_000,
})

/**
 * Serves the reasons why this node would not come back from a restart, and returns a function that
 * asks any node. One that is down has none.
 */
export function serveRestartProblems(
  self: NodeId,
  operations: BrokerOperations,
  local: { restartProblems(): Promise<string[]> },
): (nodeId: NodeId) => Promise<readonly string[]> {
  operations.register(restartProblems, async () => ({ problems: await local.restartProblems() }))
  return async (nodeId) =>
    nodeId === self
      ? local.restartProblems()
      : ((await operations.call(nodeId, restartProblems, {}))?.problems ?? [])
}
