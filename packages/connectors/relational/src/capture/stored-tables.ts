import type { SourceOffset, SourceTableState } from '@naru/connect-api'
import type { CaptureConfig } from './capture-config.ts'
import { keyOverride } from './key-columns.ts'
import { changeTopic } from './names.ts'
import { omissionsIn } from './table-health.ts'
import { baselineOf } from './table-revision.ts'
import type { TableState } from './table-state.ts'
import { canReload, needsDescription, parseState } from './table-versions.ts'

/** Sinks ask every few seconds, and most offsets have not changed by then. */
const parsed = new WeakMap<object, TableState>()

/** Implements `SourceConnector.tablesIn`. */
export function tablesIn(
  offsets: readonly SourceOffset[],
  config: CaptureConfig,
): SourceTableState[] {
  const server = config['topic.prefix']
  const own = offsets.filter(({ partition }) => partition['server'] === server)
  const log = own.find(({ partition }) => partition['table'] === undefined)?.offset
  const omissions = omissionsIn(log)
  return own.flatMap(({ partition: { table }, offset }) => {
    if (typeof table !== 'string' || offset === null) return []
    const state = parsed.get(offset) ?? parseState(table, offset)
    parsed.set(offset, state)
    return {
      server,
      table,
      topic: state.topic ?? changeTopic(config, table),
      version: state.version,
      baseline: baselineOf(state),
      isLoading: Boolean(log?.['snapshot']) || state.due?.rows === 'all' || omissions.has(table),
      isAnnouncing: state.due?.rows === 'one',
      reloaded: state.reloaded,
      isDropped: state.isDropped === true,
      isKeyedByRow: !keyOverride(config, table) && (!state.shape || state.shape.key !== undefined),
      canReload: canReload(config, state),
      isUndescribed: !log?.['snapshot'] && needsDescription(config, state),
    }
  })
}
