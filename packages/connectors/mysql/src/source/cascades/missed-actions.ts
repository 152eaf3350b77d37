import type { SourcePosition } from '@naru/connect-api'
import type { TableVersions } from '@naru/relational'
import { qualifiedName } from '../catalog.ts'
import type { SourceContext } from '../source-config.ts'
import { type Effect, withConsequences } from './actions.ts'

/** Whether rows may have been deleted (`removed`) or updated (`incomplete`) without events. */
type Damage = 'removed' | 'incomplete'

/**
 * The tables that a cascading foreign key may have changed in ways that the source could not
 * reconstruct (see cascades.ts). Each is later reloaded, once for all its missed changes. Until
 * then it is listed in the source offset, to survive a restart.
 */
export class MissedActions {
  readonly #context: SourceContext
  readonly #versions: TableVersions
  readonly #tables: Map<string, readonly Damage[]>

  constructor(context: SourceContext, versions: TableVersions, stored: SourcePosition) {
    this.#context = context
    this.#versions = versions
    this.#tables = new Map(JSON.parse(String(stored['cascades'] ?? '[]')))
  }

  /** What offsets must carry besides the position. */
  get state(): SourcePosition | undefined {
    return this.#tables.size === 0 ? undefined : { cascades: JSON.stringify([...this.#tables]) }
  }

  get isEmpty(): boolean {
    return this.#tables.size === 0
  }

  add(effects: readonly Effect[], reason: string): void {
    for (const { key, deletes } of withConsequences(effects)) {
      const { child, columns } = key
      if (child.capture === undefined) continue
      const isKey = (at: number) =>
        child.capture?.shape.key?.includes(child.columns[at]?.name ?? '')
      this.addTable(qualifiedName(child), deletes || columns.some(isKey), reason)
      if (!deletes) this.addTable(qualifiedName(child), false, reason)
    }
  }

  addTable(table: string, hasLostRows: boolean, reason: string): void {
    const { config, logger } = this.#context
    if (config['skipped.operations'].includes(hasLostRows ? 'd' : 'u')) return
    const known = this.#tables.get(table) ?? []
    const damage = hasLostRows ? 'removed' : 'incomplete'
    if (known.length === 0) logger.warn('cascade-missed', { table, reason })
    if (!known.includes(damage)) this.#tables.set(table, [...known, damage])
  }

  /**
   * Schedules the reloads. A table that is being reloaded stays listed until that has ended. If
   * each miss restarted its reload, that of a busy table would never end.
   */
  async flush(): Promise<void> {
    for (const [table, damages] of this.#tables) {
      await this.#versions.load(table)
      const state = this.#versions.stateOf(table)
      if (state?.due?.rows === 'all') continue
      this.#tables.delete(table)
      if (state === undefined || state.isDropped) continue
      for (const rows of damages) this.#versions.update(table, { rows })
    }
  }
}
