/**
 * Loads the tables that a change of the config has added to the filters. The log has only their
 * later changes. The filters are therefore stored, as the offset of a separate source partition.
 */
import { isDeepStrictEqual } from 'node:util'
import type { SourceOffset, SourcePosition } from '@naru/connect-api'
import type { CaptureContext } from './capture-config.ts'
import { nameFilter } from './filters.ts'
import { inTopicOrder } from './table-topics.ts'
import type { TableVersions } from './table-versions.ts'

const filterKey = /^(schema|database|table)\.(in|ex)clude\.list$/

export class AddedTables {
  readonly #partition: SourcePosition
  readonly #current: SourcePosition
  /** Without a stored offset, no table was excluded, or it is unknown which. */
  readonly #previous: SourcePosition

  static async open({ config, offset }: CaptureContext): Promise<AddedTables> {
    const partition = { filters: config['topic.prefix'] }
    const entries = Object.entries(config).filter(([key, list]) => filterKey.test(key) && list)
    const current = Object.fromEntries(entries) as SourcePosition
    return new AddedTables(partition, current, (await offset(partition)) ?? {})
  }

  private constructor(
    partition: SourcePosition,
    current: SourcePosition,
    previous: SourcePosition,
  ) {
    this.#partition = partition
    this.#current = current
    this.#previous = previous
  }

  get hasNewFilters(): boolean {
    return !isDeepStrictEqual({ ...this.#previous }, this.#current)
  }

  /** Store these only after the states of the tables, so that a crash repeats `load`. */
  takeOffsets(): SourceOffset[] {
    const isEmpty = Object.keys(this.#current).length === 0
    return [{ partition: this.#partition, offset: isEmpty ? null : this.#current }]
  }

  /**
   * Gives each captured table a state, and with `mayLoad` starts the loads of the added ones.
   * `isFirst` says that the log has no position yet, so that every table counts as added.
   */
  async load(
    versions: TableVersions,
    names: readonly string[],
    { mayLoad, isFirst }: { mayLoad: boolean; isFirst: boolean },
  ): Promise<void> {
    const [wasIncluded, isIncluded] = [filterOf(this.#previous), filterOf(this.#current)]
    for (const name of inTopicOrder(names)) {
      await versions.load(name)
      const isKnown = versions.stateOf(name) !== undefined
      if (!isKnown) versions.update(name, {})
      if (!isFirst && (!isIncluded(name) || wasIncluded(name))) continue
      if (versions.isOutbox(name))
        versions.update(name, { backlog: mayLoad ? 'added' : 'unwanted', facts: null })
      // A table that was captured at an earlier time may have lost rows since.
      else if (mayLoad) versions.update(name, { rows: isKnown ? 'replaced' : 'added' })
    }
  }
}

function filterOf(lists: SourcePosition): (table: string) => boolean {
  const filterAt = (level: string) =>
    nameFilter(
      String(lists[`${level}.include.list`] ?? ''),
      String(lists[`${level}.exclude.list`] ?? ''),
    )
  const [isTable, namespaces] = [filterAt('table'), ['schema', 'database'].map(filterAt)]
  return (table) => isTable(table) && namespaces.every((it) => it(table.replace(/\..*/s, '')))
}
