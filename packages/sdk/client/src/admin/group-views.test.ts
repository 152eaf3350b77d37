import { expect, it } from 'vitest'
import { classicGroupView } from './group-views.ts'

it('describes a member whose subscription and assignment are malformed', () => {
  const malformed = Buffer.alloc(3)
  const members = [{ memberId: 'a', memberMetadata: malformed, memberAssignment: malformed }]
  const view = classicGroupView({ protocolType: 'consumer', members } as never, 1)
  expect(view.members).toMatchObject([{ memberId: 'a', assigned: [], subscribed: [] }])
})
