import { mirrorStateConfig as name, upgradeTypes } from '@naru/model'
import { beforeEach, expect, it } from 'vitest'
import { toIncrementalChanges } from '../settings/configs.ts'
import { TestCluster } from '../testing/cluster.ts'

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1)
})

const change = (value: string | null) =>
  cluster.errorOf({
    type: 'alterTopicConfig',
    topic: 'orders',
    changes: [{ name, operation: value === null ? 'delete' : 'set', value }],
    validateOnly: false,
  })

const downgrade = () =>
  cluster.errorOf({
    type: 'updateFeatures',
    updates: [{ name: 'naru.version', level: 4, upgradeType: upgradeTypes['safe-downgrade'] }],
    validateOnly: false,
  })

it('advances the state of a mirror topic one step at a time, and never back', () => {
  cluster.topic([1], { [name]: 'mirroring' })
  const steps = [null, 'none', 'mirroring', 'promoting', 'mirroring', null, 'mirroring']
  const accepted = steps.map((value) => change(value) === undefined)
  expect(accepted).toEqual([false, false, true, true, false, true, false])
})

it('keeps the state when the other configs are replaced', () => {
  cluster.topic([1], { [name]: 'mirroring' })
  expect(toIncrementalChanges(cluster.image, 'orders', [])).toEqual([])
})

it('requires naru.version 5 for as long as a mirror topic exists', () => {
  cluster.topic([1], { [name]: 'mirroring' })
  expect(downgrade()).toBe('INVALID_UPDATE_VERSION')
  change('promoting')
  change(null)
  expect(downgrade()).toBeUndefined()
})

it('rejects a mirror topic below naru.version 5', () => {
  downgrade()
  expect(() => cluster.topic([1], { [name]: 'mirroring' })).toThrow(/INVALID_CONFIG|naru.version 5/)
})
