import { type Measure, measured } from '@naru/monitoring'
import { sendRequest } from '@naru/platform/http'
import { type Caller, HttpError, withCredentials } from '@naru/service-kit'
import type { ServiceName } from '../api-types.ts'
import type { ConsoleContext } from '../context.ts'
import type { Absence, Flow, SourceName } from '../flow-types.ts'
import { InternalNames } from '../internal-names.ts'
import { urlKeys } from '../routes/service-routes.ts'
import type { Facts } from './facts.ts'
import { readGroups } from './group-facts.ts'
import { Latest } from './latest.ts'
import {
  readConnect,
  readMirrors,
  readQueries,
  type ServiceCall,
  withActiveTopics,
} from './service-facts.ts'

const timeoutMs = 10_000

type Context = Pick<ConsoleContext, 'anonymousFetch' | 'clock' | 'config' | 'trends' | 'monitors'>

/**
 * Gathers what the flow page draws (facts.ts) from the brokers, Connect, SQL and the mirror
 * service. Each caller has its own cache, which is filled with its own credentials.
 */
export class FlowSources {
  readonly #context: Context
  readonly #sources = new WeakMap<Caller, ReturnType<typeof sourcesOf>>()

  constructor(context: Context) {
    this.#context = context
  }

  async read(caller: Caller): Promise<Facts & Pick<Flow, 'absent' | 'unexaminedGroups'>> {
    const sources = this.#of(caller)
    const [{ snapshot }, connect, sql, mirror, groups] = await Promise.all([
      this.#context.monitors.of(caller).observe(),
      sources.connect?.get(),
      sources.sql?.get(),
      sources.mirror?.get(),
      sources.groups.get(),
    ])
    const results = Object.entries({ connect, sql, mirror, groups })
    return {
      topics: snapshot.topics.map(({ topic, state, rate }) => {
        return { name: topic, state, rate: this.#rateOf(topic, rate.records) }
      }),
      groups: present(groups)?.groups ?? [],
      connect: present(connect),
      queries: present(sql) ?? [],
      mirrors: present(mirror) ?? [],
      absent: results.flatMap(([source, reason]) =>
        typeof reason === 'string' ? { source: source as SourceName, reason } : [],
      ),
      unexaminedGroups: present(groups)?.unexamined ?? 0,
    }
  }

  /** The topics and groups that pages hide by default. Connect's count only if it reports them. */
  async internalNames(caller: Caller): Promise<InternalNames> {
    return new InternalNames(present(await this.#of(caller).connectNames?.get()))
  }

  /**
   * Prefers the rate that was recorded for the trend charts. The live rate spans about a second, so
   * it is often 0 between the batches of a busy producer, and it is unknown when a page opens.
   */
  #rateOf(topic: string, live: Measure): Measure {
    const { clock, trends } = this.#context
    const recorded = measured(trends.store.currentRate(topic, clock.now()))
    return recorded?.value ? recorded : (live ?? recorded)
  }

  #of(caller: Caller) {
    const sources = this.#sources.get(caller) ?? sourcesOf(this.#context, caller)
    this.#sources.set(caller, sources)
    return sources
  }
}

function present<T extends object>(result: T | Absence | undefined): T | undefined {
  return typeof result === 'string' ? undefined : result
}

/** A service that is not configured has no source. */
function sourcesOf({ anonymousFetch, clock, config }: Context, caller: Caller) {
  const send = withCredentials(anonymousFetch, async () => caller.headers)
  const service = <T extends object>(
    name: ServiceName,
    read: (call: ServiceCall) => Promise<T>,
  ) => {
    const base = config[urlKeys[name]]
    const call: ServiceCall = async (path, body) => {
      const method = body ? 'POST' : 'GET'
      const request = { method, body, redirect: 'manual', timeoutMs } as const
      const response = await sendRequest(send, `${base}${path}`, request)
      if (!response.ok) throw new HttpError(response.status, response.statusText)
      return response.json()
    }
    return base === '' ? undefined : new Latest<T>(clock, () => read(call).catch(forbiddenIfDenied))
  }
  return {
    connectNames: service('connect', readConnect),
    connect: service('connect', async (call) => withActiveTopics(call, await readConnect(call))),
    sql: service('sql', readQueries),
    mirror: service('mirror', readMirrors),
    groups: new Latest(clock, () => readGroups(caller.client)),
  }
}

function forbiddenIfDenied(error: unknown): 'forbidden' {
  if (error instanceof HttpError && [401, 403].includes(error.statusCode)) return 'forbidden'
  throw error
}
