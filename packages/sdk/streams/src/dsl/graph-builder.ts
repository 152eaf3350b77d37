/**
 * What the DSL's operators share while they build a topology. A *flow* is the internal form of a
 * `KStream` or `KTable`: the node that emits its records, and what is known about them. A table
 * flow emits `Change` records, and also offers a *view*, through which a join looks up rows by key.
 */
import { type Serde, serdes } from '@naru/client'
import type { NodeContext } from '../processor/node-context.ts'
import { checkSynchronous, type Step } from '../processor/step-runner.ts'
import { type Binary, toBuffer } from '../state/binary.ts'
import { binarySerde } from '../state/codec.ts'
import { type StorageOptions, type StoreDefinition, stores } from '../state/store-definition.ts'
import type { Timestamped } from '../state/typed-store.ts'
import type { Replaced } from '../state/versioned-store.ts'
import type { ProcessorTiming } from '../topology/graph.ts'
import type { Processor, ProcessorSupplier, StreamRecord } from '../topology/processor-api.ts'
import { type ProcessorOptions, Topology } from '../topology/topology.ts'
import type { Named, Serdes } from './options.ts'

export type Operator<K = unknown, V = unknown> = (context: NodeContext) => Processor<K, V>

export const flow = Symbol('flow')
/** The output of a node, with its serdes where they are known. */
export interface Flow {
  readonly graph: GraphBuilder
  readonly node: string
  readonly keySerde: Serde<unknown> | undefined
  readonly valueSerde: Serde<unknown> | undefined
}

export interface StreamFlow extends Flow {
  /**
   * Whether a record may be outside the task of its key: the key may have changed, or a producer
   * has chosen the partition. Producers differ in their partitioners, and topics gain partitions.
   */
  readonly needsRepartition: boolean
}

/** The record value between table operators. */
export interface Change<V = unknown> {
  readonly newValue: V | null
  /** Reliable only after `requestOldValues`. */
  readonly oldValue: V | null
}

export type Lookup = (key: unknown) => Timestamped<unknown> | null

/** Learns of a write to the store of a table, and of the row that it has replaced. */
export type WriteObserver = (id: Binary, replaced: Replaced, timestamp: number) => void
export type WriteObservers = ((context: NodeContext) => WriteObserver)[]

export interface VersionStore {
  /** Keeps the versions of the store that `writer` fills, and returns a view of them. */
  keep(writer: string, table: StoreDefinition, observers: WriteObservers): TableView
}

/** Reads the current rows of a table from the stores it is derived from. */
export interface TableView {
  readonly stores: readonly string[]
  open(context: NodeContext): Lookup
  /**
   * A view of the rows as of the time of `versionStore`. Undefined if the table has no versions.
   */
  readonly asOf?: ((versionStore: VersionStore) => TableView) | undefined
}

export interface TableFlow extends Flow {
  readonly storeName: string | undefined
  /** The time from a window's end until it closes. Undefined unless the table is windowed. */
  readonly closeDelayMs: number | undefined
  /** The length of the windows, unless they are sessions. */
  readonly windowSizeMs?: number | undefined
  /** Returns whether old values will be sent. With `force`, adds a store if that is necessary. */
  requestOldValues(force: boolean): boolean
  /** Stops caching here and upstream. */
  emitEagerly(): void
  /** Adds a store if necessary. Implies `emitEagerly`, so lookups agree with emitted changes. */
  view(): TableView
}

export interface GlobalFlow {
  readonly graph: GraphBuilder
  readonly store: string
}

export interface DefaultSerdes {
  /** Default: `serdes.string`. */
  readonly defaultKeySerde?: Serde<unknown>
  /** Default: `serdes.json()`. */
  readonly defaultValueSerde?: Serde<unknown>
}

/** The topology under construction. */
export class GraphBuilder {
  /** The nodes whose tables only copy their input records, as opposed to computing rows. */
  readonly upsertNodes = new Set<string>()
  /** By node, a store that is added only if a join by event time reads the node's output. */
  readonly versionStores = new Map<string, StoreDefinition>()
  readonly topology = new Topology()
  readonly #keySerde: Serde<unknown>
  readonly #valueSerde: Serde<unknown>
  readonly #counts = new Map<string, number>()

  constructor(defaults: DefaultSerdes) {
    this.#keySerde = defaults.defaultKeySerde ?? serdes.string
    this.#valueSerde = defaults.defaultValueSerde ?? serdes.json()
  }

  /** Numbers each kind separately, so that adding a filter does not rename any state. */
  name(kind: string, options?: Named): string {
    if (options?.name !== undefined) return options.name
    const count = (this.#counts.get(kind) ?? 0) + 1
    this.#counts.set(kind, count)
    return `${kind}-${count}`
  }

  /** Chooses the explicit, upstream or default serdes, in that order. */
  serdes(
    explicit: Serdes | Flow | undefined,
    upstream?: Partial<Flow>,
  ): Record<keyof Serdes, Serde<unknown>> {
    return {
      keySerde: explicit?.keySerde ?? upstream?.keySerde ?? this.#keySerde,
      valueSerde: explicit?.valueSerde ?? upstream?.valueSerde ?? this.#valueSerde,
    }
  }

  /** Prepares the nodes that compute the input of `node` for emitting versions. */
  requireVersions(node: string): void {
    for (const { name } of this.topology.upstreamOf(node)) {
      const store = this.versionStores.get(name)
      if (store !== undefined) this.topology.connectStore(name, store)
    }
  }

  /** Returns `name`. */
  add<K, V>(
    name: string,
    parents: readonly string[],
    operator: Operator<K, V>,
    stores: ProcessorOptions['stores'] = [],
    overrides: Partial<ProcessorTiming> = {},
  ): string {
    const timing = { keepsTimestamps: true, ...overrides }
    this.topology.addProcessor(name, operator as ProcessorSupplier, { parents, stores, timing })
    return name
  }
}

export const passThrough: Operator = (context) => ({ process: (record) => context.emit(record) })

export function storageOf(options: StorageOptions): StorageOptions {
  const { storage = 'persistent', logging = true, immutableValues = false } = options
  return { storage, logging, immutableValues }
}

/** A record with the headers of `from`. A callback's `undefined` becomes null here. */
export function derive(
  from: StreamRecord,
  key: unknown,
  value: unknown,
  timestamp = from.timestamp,
): StreamRecord {
  return {
    key: checkSynchronous(key) ?? null,
    value: checkSynchronous(value) ?? null,
    timestamp,
    headers: from.headers,
  }
}

/** A step that emits an entry of a store. On failure, that entry is the dead letter. */
export function releaseStep(
  position: Step['position'],
  stored: { key: Binary; value: Binary | null; timestamp: number },
  run: () => void,
): Step {
  const { key, value, timestamp } = stored
  const payload = () => ({
    key: toBuffer(key),
    value: value === null ? null : toBuffer(value),
    timestamp,
    headers: [],
  })
  return { position, timestamp, payload, isResult: true, run }
}

export { continuationOf } from '../processor/step-runner.ts'

/** An ordered store whose operator encodes the keys and values itself. */
export function binaryStore(name: string, options: StorageOptions) {
  return stores.keyValue(name, {
    ...storageOf(options),
    keySerde: binarySerde,
    valueSerde: binarySerde,
  })
}
