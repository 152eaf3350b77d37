/** What a caller may see of a connector. */
import { type Caller, HttpError } from '@naru/service-kit'
import type { Connectors, TaskState } from '../cluster/connectors.ts'
import { redactUrls } from '../config/secrets.ts'

export type ConnectorView = Pick<Connectors, 'info' | 'status'>

const hiddenTrace = 'The trace requires ALTER on the cluster, because it may quote records'
const hiddenReason = 'The reason requires ALTER on the cluster, because it may quote records'

/** A caller that cannot change connectors gets no traces, and only the hosts of URLs. */
export async function viewOf(connectors: Connectors, caller: Caller): Promise<ConnectorView> {
  if (await mayAlter(caller)) return connectors
  return {
    async info(connector) {
      const info = await connectors.info(connector)
      return { ...info, config: redactUrls(info.config) }
    },
    async status(connector) {
      const status = await connectors.status(connector)
      return { ...status, tasks: status.tasks.map(withoutRecords) }
    },
  }
}

function withoutRecords(task: TaskState): TaskState {
  const tables = task.tables?.map(({ table, state, reason, lag }) => ({
    table,
    state,
    ...(reason !== undefined && { reason: hiddenReason }),
    ...(lag !== undefined && { lag }),
  }))
  return {
    ...task,
    ...(task.trace !== undefined && { trace: hiddenTrace }),
    ...(task.retrying && { retrying: { ...task.retrying, reason: hiddenReason } }),
    ...(tables && { tables }),
  }
}

async function mayAlter(caller: Caller): Promise<boolean> {
  try {
    await caller.requireCluster('ALTER')
    return true
  } catch (error) {
    if (error instanceof HttpError && error.statusCode === 403) return false
    throw error
  }
}
