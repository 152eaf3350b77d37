import { silentLogger } from '@naru/base'
import { systemClock as clock } from '@naru/platform'
import {
  anonymousCaller,
  type Caller,
  createHttpServer,
  resolveConfig,
  type StoreRecord,
} from '@naru/service-kit'
import type { SchemaSandbox } from '../cluster/analysis.ts'
import type { Leader } from '../cluster/election.ts'
import { Registry } from '../cluster/registry.ts'
import type { RegistryContext } from '../config.ts'
import { RecordCodec } from '../core/record-codec.ts'
import { tasks } from '../core/schema-tasks.ts'
import { RegistryState } from '../core/state.ts'
import { StoreShares } from '../core/store-shares.ts'
import { addApi } from '../http/api.ts'
import { schemaRegistry } from '../service.ts'

export const inProcess: SchemaSandbox = {
  run: async (name, input): Promise<never> => tasks[name](input as never) as never,
}

/** A registry on an array. It lags as far as it may: it reads the array only to catch up. */
export async function memoryRegistry(
  log: StoreRecord[] = [],
  overrides: Partial<RegistryContext['config']> = {},
  sandbox = inProcess,
) {
  // An injected request never counts as complete, and its socket cannot be destroyed.
  const noTimeout = { 'request.timeout.ms': 3_600_000 }
  const config = { ...resolveConfig(schemaRegistry, []), ...noTimeout, ...overrides }
  const state = new RegistryState({ defaultLevel: 'BACKWARD', maxBytes: config['max.store.bytes'] })
  const codec = new RecordCodec()
  const shares = new StoreShares(state, codec, config['principal.share.percent'])
  const election: { leader: Leader | undefined } = {
    leader: { url: '', isLocal: true, signal: new AbortController().signal },
  }
  let position = 0
  const replay = () => {
    for (const record of log.slice(position)) shares.replay(record)
    position = log.length
  }
  replay()
  const registry = new Registry(
    { anonymousFetch: fetch, clock, config },
    {
      state,
      codec,
      shares,
      election,
      sandbox,
      topic: { catchUp: async () => replay() },
      writer: {
        async write(update) {
          const { records, result } = update()
          log.push(...records)
          replay()
          return result
        },
      },
    },
  )
  const { app } = await createHttpServer({
    title: 'Test',
    config,
    clock,
    logger: silentLogger,
    isReady: () => true,
    access: { anonymous: anonymousCaller({} as Caller['client']) },
  })
  await addApi(app, registry, { config, clusterId: 'test' })

  /** `line` is like `GET /subjects`. Returns the response body. */
  async function call(line: string, payload?: object) {
    const [method, url] = line.split(' ') as ['GET', string]
    const headers = { 'content-type': 'application/vnd.schemaregistry.v1+json' }
    const { body } = await app.inject({ method, url, headers, ...(payload && { payload }) })
    return body === '' ? undefined : JSON.parse(body)
  }
  return {
    app,
    log,
    state,
    election,
    call,
    errorOf: async (line: string, payload?: object) => (await call(line, payload)).error_code,
    register: (subject: string, payload: object) =>
      call(`POST /subjects/${subject}/versions`, payload),
  }
}

/** What remains of a log once it is compacted and its tombstones have expired. */
export function compacted(log: readonly StoreRecord[]): StoreRecord[] {
  return log.filter(
    (record) => record.value !== null && record === log.findLast(({ key }) => key === record.key),
  )
}
