import type { DerivedState } from './derived-state.ts'
import type { LogStorage } from './log-storage.ts'
import type { LogView } from './log-view.ts'

/** A log that may be truncated or compacted during a read. The counters reveal such changes. */
export interface ReadableLog extends LogView {
  readonly storage: LogStorage
  readonly derived: DerivedState | undefined
  readonly truncationCount: number
  readonly replacementCount: number
}
