/** A query of one store partition. Keys and values are bytes, so only the caller runs serdes. */
import type { Binary } from '../state/binary.ts'
import { binarySerde } from '../state/codec.ts'
import { keyValueId } from '../state/key-layout.ts'
import type { StateStore } from '../state/state-store.ts'
import { expectWindows, StoreView } from '../state/store-view.ts'
import type { StoreEntry } from '../state/typed-store.ts'
import type { Window } from '../windowed.ts'

export interface QueryEndpoint {
  readonly url: string
  /** Shared through the group, and thus visible to every client that may describe it. */
  readonly token: string
}

export type Selection =
  | { readonly type: 'key'; readonly key: Binary }
  | { readonly type: 'range'; readonly from: Binary | undefined; readonly to: Binary | undefined }
  | { readonly type: 'windows'; readonly key?: Binary; readonly from: number; readonly to: number }

export interface Query {
  readonly store: string
  readonly partition: number
  readonly selection: Selection
}

export interface Row extends StoreEntry<Binary, Binary> {
  readonly window?: Window
}

export function selectKey(store: StateStore, key: Binary): Row[] {
  expectWindows(store.definition, false)
  const { data: value, timestamp } = store.visibleEntry(keyValueId(key))
  return value === null ? [] : [{ key, value, timestamp }]
}

export async function* select(store: StateStore, selection: Selection): AsyncGenerator<Row> {
  const view = new StoreView(store, { keySerde: binarySerde, valueSerde: binarySerde })
  if (selection.type === 'key') {
    yield* selectKey(store, selection.key)
  } else if (selection.type === 'range') {
    yield* view.range(selection.from, selection.to)
  } else {
    const { key, from, to } = selection
    const entries = key === undefined ? view.fetchAll(from, to) : view.fetch(key, from, to)
    for await (const entry of entries) yield { ...entry, ...entry.key }
  }
}
