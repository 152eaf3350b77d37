/**
 * Warns about a `MaskField` or `ReplaceField` of a source that hides no column of any table, as
 * after a typo. The task goes on, because a list of names that no table has yet is ordinary.
 */
import type { SourceTaskContext } from '@naru/connect-api'
import type { TransformStep } from '../transforms/index.ts'
import { visibilityTest } from './transform-probes.ts'

type Context = SourceTaskContext<unknown>
type Hooks = Pick<Context, 'fieldVisibility' | 'reportColumns' | 'reportWarning'>

/** The fields of a change event besides its row, and those that unwrapping adds. */
const metadata = /^(__|before$|(source|transaction|op|ts_[mun]s)(\.|$))/

/** The status has one warning, so the connector's own goes through here too. */
export function hidingHooks(
  steps: readonly TransformStep[],
  { logger, reportWarning }: Pick<Context, 'logger' | 'reportWarning'>,
): Hooks {
  const visibility = visibilityTest(steps)
  let idle = steps.flatMap((_, index) => candidateAt(steps, index) ?? [])
  let isKnown = false
  let own: string | undefined
  const show = () => {
    const texts = (isKnown ? idle : []).map(
      ({ alias, fields }) =>
        `Transformation ${alias} has ${fields.join(', ')}, but hides no column of any captured table.`,
    )
    reportWarning?.([...texts, ...(own === undefined ? [] : [own])].join(' ') || undefined)
  }
  const onColumn = (topic: string, field: string) => {
    const rest = idle.filter(({ test }) => test?.(topic, field) !== 'hidden')
    if (rest.length === idle.length) return
    idle = rest
    if (isKnown) show()
  }
  return {
    reportWarning(warning) {
      own = warning
      show()
    },
    fieldVisibility:
      visibility &&
      ((topic, field) => {
        onColumn(topic, field)
        return visibility(topic, field)
      }),
    reportColumns:
      visibility &&
      ((tables) => {
        for (const { topic, fields } of tables) for (const field of fields) onColumn(topic, field)
        if (isKnown) return
        isKnown = true
        for (const { alias, fields } of idle)
          logger.warn('transform-hides-nothing', { transform: alias, fields: fields.join() })
        show()
      }),
  }
}

/** Undefined unless the step names fields that can only be columns. */
function candidateAt(steps: readonly TransformStep[], index: number) {
  const step = steps[index] as TransformStep
  const earlier = steps.slice(0, index)
  const fields = step.hiding?.fields.filter((name) => !metadata.test(name)) ?? []
  const getsRows = !earlier.some(({ className }) => className.endsWith('EventRouter'))
  if (fields.length === 0 || !getsRows || !step.className.endsWith('$Value')) return undefined
  const test = visibilityTest([...earlier.map(({ hiding, ...rest }) => rest), step])
  return { alias: step.alias, fields, test }
}
