import { expect, it } from 'vitest'
import { parseStatement } from '../../parser/parse.ts'
import { TestEngine } from '../../testing/test-engine.ts'
import { QueryRequest } from './query-request.ts'
import { runQuery } from './start-query.ts'

it('a push query fails if it cannot learn that the queries upstream have changed', async () => {
  const { catalog, runtime } = await TestEngine.of(
    "CREATE TABLE t (k INT PRIMARY KEY, v INT) WITH (KAFKA_TOPIC = 't')",
  )
  const sql = 'SELECT * FROM t EMIT CHANGES'
  const controller = new AbortController()
  const failure = new Error('The call has failed')
  const listeners = new Set<() => void>()
  const run = (job: string) => {
    if (job === 'setUpstream') return Promise.reject(failure)
    for (const listener of listeners) listener()
    return new Promise((resolve) => controller.signal.addEventListener('abort', resolve))
  }
  const backend = {
    functions: runtime.functions,
    log: { catalog, async catchUp() {} },
    applications: { newId: String, clientIdOf: String },
    persistent: { listeners, upstreamOf: () => [] },
    threads: { select: () => ({ run }) },
    transient: { newId: String, add() {} },
  }
  const session = { caller: { async requireTopics() {} }, properties: {}, variables: new Map() }
  const request = new QueryRequest({ sql, controller, session } as never)
  await runQuery(backend as never, request, parseStatement(sql))
  expect(controller.signal.reason).toBe(failure)
})
