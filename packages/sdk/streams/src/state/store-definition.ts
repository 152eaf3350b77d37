import type { Serde } from '@naru/client'
import { checkInteger } from '../errors.ts'

export type StoreKind = 'keyValue' | 'window' | 'session'

/** Where a store keeps its data, and whether it has a changelog. */
export interface StorageOptions {
  /** Default: `persistent`. A `memory` store is rebuilt from its changelog on every start. */
  readonly storage?: 'persistent' | 'memory'
  /** False disables the changelog; an object adds topic configs to it. Default: true. */
  readonly logging?: boolean | Readonly<Record<string, string>>
  /** Promises that values are never mutated, so that objects can be cached deserialized. */
  readonly immutableValues?: boolean
}

/** The options of `stores.keyValue`. */
export interface StoreOptions<K, V> extends StorageOptions {
  /** Encodes keys, in the store and in its changelog. Scans are ordered by these bytes. */
  readonly keySerde: Serde<K>
  /** Encodes values, in the store and in its changelog. */
  readonly valueSerde: Serde<V>
  /** Whether processors can scan by key. False saves the upkeep of an index. Default: true. */
  readonly keyIndex?: boolean
}

/** The options of `stores.session`. */
export interface SessionStoreOptions<K, V> extends StoreOptions<K, V> {
  /** How long entries are kept, measured from the latest window start or session end. */
  readonly retentionMs: number
  /** Whether processors can scan all keys by time. Default: true. */
  readonly timeIndex?: boolean
}

/** The options of `stores.window`. */
export interface WindowStoreOptions<K, V> extends SessionStoreOptions<K, V> {
  /** The length of each window. At most `retentionMs`. */
  readonly windowSizeMs: number
  /** Whether `put` appends to the values of a window instead of replacing them. */
  readonly retainDuplicates?: boolean
}

/** Describes a store, of which each task has its own instance. Created by `stores`. */
export interface StoreDefinition<K = unknown, V = unknown, Kind extends StoreKind = StoreKind>
  extends StoreOptions<K, V>,
    Partial<Omit<WindowStoreOptions<K, V>, keyof StoreOptions<K, V>>> {
  readonly kind: Kind
  readonly name: string
}

/** A store of a specific application. */
export interface PlannedStore extends StoreDefinition {
  /** The changelog, or the source of a global store. Names the store to its serdes. */
  readonly topic: string
  /** Undefined if no changelog is written: logging is disabled, or the store is global. */
  readonly changelogConfig: Readonly<Record<string, string>> | undefined
}

/**
 * Defines stores for the Processor API.
 *
 * @example
 * ```ts
 * import { serdes } from '@naru/client'
 * import { StreamsBuilder, stores } from '@naru/streams'
 *
 * const seen = stores.keyValue('seen', { keySerde: serdes.string, valueSerde: serdes.int32 })
 * const firstPerKey = new StreamsBuilder().stream('events').processValues(
 *   (context) => ({
 *     process(record) {
 *       const store = context.getStore(seen)
 *       if (store.get(record.key) === null) context.forward(record)
 *       store.put(record.key, 1)
 *     },
 *   }),
 *   { stores: [seen] },
 * )
 * ```
 */
export const stores = {
  /** Defines a store with one value per key. */
  keyValue<K, V>(name: string, options: StoreOptions<K, V>): StoreDefinition<K, V, 'keyValue'> {
    return { ...options, kind: 'keyValue', name }
  },

  /**
   * Defines a store with a value per key and window start.
   *
   * @throws TopologyError unless the durations are integers, and `retentionMs` is positive and at
   *   least `windowSizeMs`.
   */
  window<K, V>(name: string, options: WindowStoreOptions<K, V>): StoreDefinition<K, V, 'window'> {
    checkInteger('windowSizeMs', options.windowSizeMs, 0)
    checkInteger('retentionMs', options.retentionMs, Math.max(1, options.windowSizeMs))
    return { ...options, kind: 'window', name }
  },

  /**
   * Defines a store with a value per key and session.
   *
   * @throws TopologyError unless `retentionMs` is an integer >= 1.
   */
  session<K, V>(
    name: string,
    options: SessionStoreOptions<K, V>,
  ): StoreDefinition<K, V, 'session'> {
    checkInteger('retentionMs', options.retentionMs, 1)
    return { ...options, kind: 'session', name }
  },
}
