import { ConnectError } from '@naru/connect-api'
import type { TableVersions } from '@naru/relational'
import { qualifiedName } from '../catalog.ts'
import type { SourceContext } from '../source-config.ts'
import { effectsOn, withConsequences } from './actions.ts'
import type { Links } from './foreign-keys.ts'

/**
 * The captured tables that an action can change unseen, because a table above them is hidden from
 * the user or from the binlog. They are set aside. Their logged changes are still sent, and their
 * reload waits until the cause is gone.
 */
export class HiddenActions {
  readonly #context: SourceContext
  #links: Links | undefined
  #errors = new Map<string, ConnectError>()

  constructor(context: SourceContext) {
    this.#context = context
  }

  get isEmpty(): boolean {
    return this.#errors.size === 0
  }

  /** @throws ConnectError if a reload of the table could not keep a copy equal. */
  check(table: string): void {
    const error = this.#errors.get(table)
    if (error !== undefined) throw error
  }

  /** @throws ConnectError if a table cannot be set aside. */
  async update(links: Links, versions: TableVersions): Promise<void> {
    if (links === this.#links) return
    this.#links = links
    const known = this.#errors
    this.#errors = this.#errorsOf(links)
    for (const [name, error] of this.#errors) {
      if (known.has(name)) continue
      await versions.load(name)
      if (versions.stateOf(name) === undefined) versions.update(name, {})
      if (!versions.onMissingRows(name, error)) throw error
    }
  }

  #errorsOf({ tables }: Links): Map<string, ConnectError> {
    const skipped = this.#context.config['skipped.operations']
    const errors = new Map<string, ConnectError>()
    if (skipped.includes('d') && skipped.includes('u')) return errors
    for (const table of tables.values()) {
      if (table.problem === undefined) continue
      const { reason, remedy: hint } = table.problem
      const effects = withConsequences([...effectsOn(table, 'd'), ...effectsOn(table, 'u')])
      for (const reached of [table, ...effects.map(({ key }) => key.child)]) {
        const name = qualifiedName(reached)
        // A table that is out of the binlog has been set aside for that.
        if (!reached.isFollowed) continue
        const message = `Foreign keys can change ${name} without events. ${reason}`
        errors.set(name, new ConnectError(message, { hint }))
      }
    }
    return errors
  }
}
