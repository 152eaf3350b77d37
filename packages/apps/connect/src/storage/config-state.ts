/** The contents of the config topic, which has the keys and values of Kafka Connect's. */
import type { RawConfig, ResendRequest } from '@naru/connect-api'
import { compileParser, type StoreRecord, Type } from '@naru/service-kit'

export type TargetState = 'STARTED' | 'PAUSED' | 'STOPPED'

export interface StoredConnector {
  readonly name: string
  readonly config: RawConfig
  readonly targetState: TargetState
  /** 0 while the connector is stopped. */
  readonly taskCount: number
  /** The offset of the record that committed this generation of tasks. */
  readonly version: number
}

export interface RestartRequest {
  readonly connector: string
  readonly onlyFailed: boolean
  /** Default: all tasks. */
  readonly task?: number | undefined
}

const targetState = Type.Union([
  Type.Literal('STARTED'),
  Type.Literal('PAUSED'),
  Type.Literal('STOPPED'),
])
const count = Type.Integer({ minimum: 0, maximum: 65_535 })
const parse = {
  connector: compileParser(Type.Object({ properties: Type.Record(Type.String(), Type.String()) })),
  commit: compileParser(Type.Object({ tasks: count })),
  targetState: compileParser(
    Type.Object({ state: targetState, 'state.v2': Type.Optional(targetState) }),
  ),
  fencing: compileParser(Type.Object({ 'task-count': count })),
  restart: compileParser(
    Type.Object({ 'only-failed': Type.Boolean(), task: Type.Optional(count) }),
  ),
  reloads: compileParser(Type.Object({ tables: Type.Record(Type.String(), Type.Number()) })),
  resend: compileParser(
    Type.Object({
      id: Type.String(),
      table: Type.String(),
      keys: Type.Optional(Type.Array(Type.Array(Type.Union([Type.String(), Type.Null()])))),
    }),
  ),
}

const recordOf = (key: string, value: object | null): StoreRecord => ({
  key,
  value: value && JSON.stringify(value),
})

/** Tasks divide their work by id, so unlike Kafka this writes no `task-` configs. */
export const configRecords = {
  barrier: recordOf('barrier', null),
  connector: (name: string, properties: RawConfig) => recordOf(`connector-${name}`, { properties }),
  commit: (name: string, tasks: number) => recordOf(`commit-${name}`, { tasks }),
  targetState: (name: string, state: TargetState) =>
    recordOf(`target-state-${name}`, {
      state: state === 'STOPPED' ? 'PAUSED' : state,
      'state.v2': state,
    }),
  fencing: (name: string, taskCount: number) =>
    recordOf(`tasks-fencing-${name}`, { 'task-count': taskCount }),
  restart: ({ connector, onlyFailed, task }: RestartRequest) =>
    recordOf(`restart-connector-${connector}`, {
      'include-tasks': true,
      'only-failed': onlyFailed,
      task,
    }),
  /** Kafka has no such record. It reaches the source's task on whichever worker runs that. */
  resend: (name: string, request: ResendRequest | null) => recordOf(`resend-${name}`, request),
  /** Like `resend`, for `SourceTaskContext.reloadRequests`. */
  reloads: (name: string, tables: ReadonlyMap<string, number>) =>
    recordOf(`reloads-${name}`, tables.size === 0 ? null : { tables: Object.fromEntries(tables) }),
  /** The fencing record stays, because the tasks of a deleted connector can still be zombies. */
  deletion: (name: string) =>
    ['connector', 'commit', 'target-state', 'restart-connector', 'resend', 'reloads'].map((kind) =>
      recordOf(`${kind}-${name}`, null),
    ),
}

interface TaskCount {
  readonly taskCount: number
  readonly version: number
}

export class ConfigState {
  readonly #configs = new Map<string, RawConfig>()
  readonly #commits = new Map<string, TaskCount>()
  readonly #targetStates = new Map<string, TargetState>()
  readonly #fencings = new Map<string, TaskCount>()
  readonly #resends = new Map<string, ResendRequest>()
  readonly #reloads = new Map<string, ReadonlyMap<string, number>>()

  get names(): string[] {
    return [...this.#configs.keys()].sort()
  }

  get connectors(): StoredConnector[] {
    return this.names.flatMap((name) => this.get(name) ?? [])
  }

  get(name: string): StoredConnector | undefined {
    const config = this.#configs.get(name)
    const tasks = this.#commits.get(name) ?? { taskCount: 0, version: -1 }
    return (
      config && { name, config, targetState: this.#targetStates.get(name) ?? 'STARTED', ...tasks }
    )
  }

  resendRequest(name: string): ResendRequest | undefined {
    return this.#resends.get(name)
  }

  reloadRequests(name: string): ReadonlyMap<string, number> {
    return this.#reloads.get(name) ?? new Map()
  }

  /** How many transactional ids the tasks of a connector may have used since the last fencing. */
  producerCount(name: string): number {
    return this.#fencings.get(name)?.taskCount ?? 1
  }

  /** A single task needs no fencing round: it fences its predecessor by using the same id. */
  needsFencing({ name, taskCount, version }: StoredConnector): boolean {
    const isFenced = (this.#fencings.get(name)?.version ?? -1) > version
    return !isFenced && Math.max(taskCount, this.producerCount(name)) > 1
  }

  /** Returns a restart request, which is an event and not state. Throws if a value is invalid. */
  apply({ key, value }: StoreRecord, version: number): RestartRequest | undefined {
    const [, kind, name = ''] =
      /^(connector|commit|target-state|tasks-fencing|restart-connector|resend|reloads)-(.*)$/s.exec(
        key,
      ) ?? []
    const update = <T>(map: Map<string, T>, convert: (json: unknown) => T) =>
      void (value === null ? map.delete(name) : map.set(name, convert(JSON.parse(value))))
    switch (kind) {
      case 'connector':
        return update(this.#configs, (json) => parse.connector(json).properties)
      case 'commit':
        return update(this.#commits, (json) => ({ taskCount: parse.commit(json).tasks, version }))
      case 'target-state':
        return update(this.#targetStates, (json) => {
          const record = parse.targetState(json)
          return record['state.v2'] ?? record.state
        })
      case 'tasks-fencing':
        return update(this.#fencings, (json) => ({
          taskCount: parse.fencing(json)['task-count'],
          version,
        }))
      case 'resend':
        return update(this.#resends, parse.resend)
      case 'reloads':
        return update(this.#reloads, (json) => new Map(Object.entries(parse.reloads(json).tables)))
      case 'restart-connector': {
        if (value === null) return undefined
        const { 'only-failed': onlyFailed, task } = parse.restart(JSON.parse(value))
        return { connector: name, onlyFailed, task }
      }
      default:
        return undefined
    }
  }
}
