/**
 * Makes `field.exclude.list` fail closed. Its errors are no `DataError`, because `errors.tolerance`
 * would copy the record to the dead-letter topic. They name fields, and never quote values.
 */
import { ConnectError, type SinkRecord, type SinkTaskContext } from '@naru/connect-api'
import { HiddenFields } from '@naru/data/internal'
import { revisionOf } from '../capture/table-revision.ts'
import { columnsOf, isListed, isSelected, type RowChange } from './row-change.ts'
import type { SinkConfig, sinkKeys } from './sink-config.ts'

type Context = Pick<SinkTaskContext<typeof sinkKeys>, 'config' | 'receivesTopic'>

const key = 'field.exclude.list'
const visibleKey = 'naru.visible.fields'

/** The rules for the records of one topic. */
interface Rules {
  readonly hidden: HiddenFields
  readonly own: readonly Exclusion[]
  /** The entries that name another topic, which may be a misspelling of this one. */
  readonly foreign: readonly (Exclusion & { readonly topic: string })[]
}

interface Exclusion {
  readonly entry: string
  readonly path: readonly [string]
}

export class ExclusionGuard {
  readonly #context: Context
  readonly #rules = new Map<string, Rules>()
  /** The topics of entries that the worker has confirmed. */
  readonly #received = new Set<string>()
  /** By topic and source table, the columns of the latest version. */
  readonly #tables = new Map<string, { version: number; names: readonly string[] }>()

  /** Undefined if the config excludes nothing. */
  static of(context: Context): ExclusionGuard | undefined {
    return context.config[key].length > 0 ? new ExclusionGuard(context) : undefined
  }

  private constructor(context: Context) {
    this.#context = context
  }

  /**
   * Call this for every record, even one that is skipped: the next run recalls only the last one.
   * @throws ConnectError if an excluded column may have been renamed.
   */
  follow(record: SinkRecord): void {
    const revision = revisionOf(record)
    const schemaName = record.value.schema?.name ?? ''
    // Other schemas may be inferred from each record, and so change all the time.
    if (revision === undefined && !/\.(Envelope|Value)$/.test(schemaName)) return
    const names = columnsOf(record)
    if (names === undefined) return
    const { server = '', table = schemaName, version = 0 } = revision ?? {}
    const id = `${record.originalTopic} ${server} ${table}`
    const known = this.#tables.get(id)
    if (known !== undefined && version < known.version) return
    if (known !== undefined) checkRenames(this.#context.config, record, known.names, names)
    this.#tables.set(id, { version, names })
  }

  /** @throws ConnectError if the change would write a field that an entry was meant for. */
  async check({ topic }: SinkRecord, change: RowChange): Promise<void> {
    if (change.op !== 'write') return
    const { config } = this.#context
    const isVisible = (name: string) => isListed(name, topic, config[visibleKey])
    const keyed = change.key.find(({ name }) => isListed(name, topic, config[key]))?.name
    if (keyed !== undefined && !config['pk.fields'].includes(keyed) && !isVisible(keyed)) {
      throw new ConnectError(`${key} has ${keyed}, which is in the primary key of topic ${topic}`, {
        hint: `Choose another key with pk.mode and pk.fields. If it may be written, remove ${keyed} from ${key}.`,
      })
    }
    const { hidden, own, foreign } = this.#rules.getOrInsertComputed(topic, () =>
      rulesOf(config, topic),
    )
    const isOpen = ({ path }: Exclusion) => !change.excluded?.includes(path[0])
    const [missing, doubtful] = [
      own.filter(isOpen),
      foreign.filter((it) => isOpen(it) && !this.#received.has(it.topic)),
    ]
    if (missing.length + doubtful.length === 0) return
    const row = Object.fromEntries(
      [...change.key, ...change.cells].map((it) => [it.name, it.value]),
    )
    for (const { entry, path } of missing) {
      const field = hidden.exposedBy(path, row)?.join('.').slice(0, 200)
      if (field === undefined) continue
      throw new ConnectError(
        `${key} has ${entry}, which would leave the field ${field} of topic ${topic} visible`,
        {
          hint: `Name the field exactly, or remove a nested one with ReplaceField. If it may be written, add ${field} to ${visibleKey}.`,
        },
      )
    }
    for (const { entry, path, topic: named } of doubtful) {
      const field = hidden.find(path[0], row)?.join('.').slice(0, 200)
      if (field === undefined) continue
      if ((await this.#context.receivesTopic?.(named)) === false) {
        throw new ConnectError(
          `${key} has ${entry}, but the sink receives no topic ${named}, and would write the field ${field} of topic ${topic}`,
          {
            hint: `Name the topic as it is after the transformations: ${topic}:${field}. If the field may be written, add that to ${visibleKey}.`,
          },
        )
      }
      this.#received.add(named)
    }
  }
}

function rulesOf(config: SinkConfig, topic: string): Rules {
  const prefix = `${topic}:`
  const unqualified = (entry: string) =>
    entry.startsWith(prefix) ? entry.slice(prefix.length) : entry
  const own: Exclusion[] = []
  const foreign: Rules['foreign'][number][] = []
  for (const entry of config[key]) {
    const colon = entry.startsWith(prefix) ? -1 : entry.indexOf(':')
    if (colon < 0) own.push({ entry, path: [unqualified(entry)] })
    else foreign.push({ entry, path: [entry.slice(colon + 1)], topic: entry.slice(0, colon) })
  }
  const paths = own.map(({ path }) => path)
  const hidden = new HiddenFields(paths, { visible: config[visibleKey].map(unqualified) })
  return { hidden, own, foreign }
}

/**
 * Events do not name renames. A table that loses an excluded column while it gains a written one
 * may have the same values under the new name.
 * @throws ConnectError in that case, unless the config has decided about the new column.
 */
export function checkRenames(
  config: SinkConfig,
  record: SinkRecord,
  before: readonly string[],
  after: readonly string[],
): void {
  const { topic } = record
  const lost = before.filter((name) => isListed(name, topic, config[key]) && !after.includes(name))
  if (lost.length === 0) return
  const added = after.filter(
    (name) =>
      !before.includes(name) &&
      isSelected(name, topic, config) &&
      !isListed(name, topic, config[visibleKey]),
  )
  if (added.length === 0) return
  const [gone, names] = [lost.join(', '), added.join(', ')]
  throw new ConnectError(
    `${revisionOf(record)?.table ?? topic} has lost ${gone} of ${key}, whose values may be in the new column ${names}`,
    {
      hint: `To omit them, add ${names} to ${key}. To write the new column, add it to ${visibleKey}.`,
    },
  )
}
