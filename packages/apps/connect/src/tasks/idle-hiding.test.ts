import { silentLogger } from '@naru/base'
import type { RawConfig } from '@naru/connect-api'
import { expect, it } from 'vitest'
import { buildTransforms } from '../transforms/index.ts'
import { hidingHooks } from './idle-hiding.ts'

function start(last: RawConfig) {
  const entries = Object.entries(last).map(([key, value]) => [`transforms.last.${key}`, value])
  const config = {
    transforms: 'unwrap,dob,last',
    'transforms.unwrap.type': 'ExtractNewRecordState',
    'transforms.dob.type': 'MaskField$Value',
    'transforms.dob.fields': 'dob',
    ...Object.fromEntries(entries),
  }
  const { steps, problems } = buildTransforms(config, 'source')
  expect(problems).toEqual([])
  const task = { warning: undefined as string | undefined, logged: [] as unknown[] }
  const hooks = hidingHooks(steps, {
    logger: { ...silentLogger, warn: (...entry: unknown[]) => void task.logged.push(entry) },
    reportWarning: (warning) => Object.assign(task, { warning }),
  })
  hooks.reportColumns?.([{ topic: 'users', fields: ['id', 'dob', 'ssn'] }])
  return { task, hooks }
}

it('warns about a mask without effect beside the connector, until a table has its column', () => {
  const { task, hooks } = start({ type: 'MaskField$Value', fields: 'snn' })
  const text = 'Transformation last has snn, but hides no column of any captured table.'
  expect(task).toEqual({
    warning: text,
    logged: [['transform-hides-nothing', { transform: 'last', fields: 'snn' }]],
  })
  hooks.reportWarning?.('Own.')
  expect(task.warning).toBe(`${text} Own.`)
  expect(hooks.fieldVisibility?.('later', 'snn')).toBe('hidden')
  expect(task.warning).toBe('Own.')
})

it.each<RawConfig>([
  { type: 'MaskField$Value', fields: 'password,ssn' },
  { type: 'MaskField$Key', fields: 'id' },
  { type: 'ReplaceField$Value', exclude: '__deleted' },
  { type: 'ReplaceField$Value', renames: 'id:key' },
])('does not warn about %j', (step) => {
  expect(start(step).task).toEqual({ warning: undefined, logged: [] })
})
