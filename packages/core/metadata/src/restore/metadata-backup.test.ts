import type { Acl } from '@naru/model'
import { expect, it } from 'vitest'
import { decodeMetadataRecords } from '../records/records.ts'
import { replay } from '../records/replay.ts'
import { TestCluster } from '../testing/cluster.ts'
import { backUpInSteps, backUpMetadata } from './metadata-backup.ts'

const aclOf = (index: number): Acl => ({
  resourceType: 'TOPIC',
  resourceName: `t${index}`,
  patternType: 'LITERAL',
  principal: 'User:alice',
  host: '*',
  operation: 'READ',
  permission: 'ALLOW',
})

it.each([
  [10, 0],
  [2_500, 2],
  [4_500, 4],
])('backs up %i ACLs with %i pauses, and ignores changes during them', (count, expectedPauses) => {
  const { image } = new TestCluster(1)
  for (let index = 0; index < count; index++) replay(image, { type: 'acl', acl: aclOf(index) })
  const expected = backUpMetadata(image, () => '')
  const steps = backUpInSteps(image, () => '')
  let pauses = 0
  let step = steps.next()
  for (; !step.done; step = steps.next())
    replay(image, { type: 'removeAcl', acl: aclOf(count - ++pauses) })
  expect(pauses).toBe(expectedPauses)
  expect(step.value.settings.flatMap(decodeMetadataRecords)).toHaveLength(count)
  expect(Buffer.concat(step.value.settings).equals(Buffer.concat(expected.settings))).toBe(true)
})
