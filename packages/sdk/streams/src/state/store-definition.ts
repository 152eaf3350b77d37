import type { Serde } from '@naru/client'
import { checkInteger } from '../errors.ts'

export type StoreKind = 'keyValue' | 'window' | 'session'

export interface StorageOptions {
  /** Default: `persistent`. A `memory` store is rebuilt from its changelog on every start. */
  readonly storage?: 'persistent' | 'memory'
  /** False disables the changelog; an object adds topic configs to it. Default: true. */
  readonly logging?: boolean | Readonly<Record<string, string>>
  /** Promises that values are never mutated, so that objects can be cached deserialized. */
  readonly immutableValues?: boolean
}

export interface StoreOptions<K, V> extends StorageOptions {
  readonly keySerde: Serde<K>
  readonly valueSerde: Serde<V>
  /** Whether processors can scan by key. False saves the upkeep of an index. Default: true. */
  readonly keyIndex?: boolean
}

export interface SessionStoreOptions<K, V> extends StoreOptions<K, V> {
  /** How long entries are kept, measured from the latest window start or session end. */
  readonly retentionMs: number
  /** Whether processors can scan all keys by time. Default: true. */
  readonly timeIndex?: boolean
}

export interface WindowStoreOptions<K, V> extends SessionStoreOptions<K, V> {
  readonly windowSizeMs: number
  /** Whether `put` appends to the values of a window instead of replacing them. */
  readonly retainDuplicates?: boolean
}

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

/** Defines stores for the Processor API. */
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
