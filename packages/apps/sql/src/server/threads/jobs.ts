/** All that a thread does for the server: whatever evaluates expressions or decodes records. */
import { Session } from 'node:inspector/promises'
import { getHeapStatistics } from 'node:v8'
import { gatherProgress, runPersistent, setPaused, setUpstream } from '../cluster/hosted-queries.ts'
import type { SqlConfig } from '../config.ts'
import { printTopic } from '../queries/print.ts'
import { lookUp, pullTable } from '../queries/table-pull.ts'
import { serveTable } from '../queries/table-rows.ts'
import { queryTopic } from '../queries/topic-query.ts'
import { queryTopology } from '../queries/topology-query.ts'
import {
  evaluateValues,
  explainSelect,
  planQuery,
  viewColumns,
} from '../statements/statement-jobs.ts'
import type { Executor } from './executor.ts'
import { bytesInUse } from './probe.ts'

export const jobs = {
  runPersistent,
  gatherProgress,
  setPaused,
  setUpstream,
  lookUp,
  pullTable,
  serveTable,
  queryTopic,
  queryTopology,
  printTopic,
  planQuery,
  explainSelect,
  viewColumns,
  evaluateValues,
  /** The bytes that survive a full garbage collection. */
  async measureMemory(_executor: Executor, _input: undefined): Promise<number> {
    const session = new Session()
    session.connect()
    try {
      await session.post('HeapProfiler.collectGarbage')
      // The response comes from within a task of the inspector, which must end before the session.
      await new Promise(setImmediate)
    } finally {
      session.disconnect()
    }
    return bytesInUse(getHeapStatistics())
  },
  /** Changes the config in place, since the clients read their secrets from it at each login. */
  renewSecrets: ({ context }: Executor, config: SqlConfig) =>
    void Object.assign(context.config, config),
  close({ context, processingLog }: Executor, _input: undefined) {
    processingLog.flush()
    return context.client.close()
  },
}
