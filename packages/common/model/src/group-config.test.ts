import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { defaultDeadLetterTopic } from './group-config.ts'
import { validateTopicName } from './topic-name.ts'

it.each(['emails', 'billing.emails', 'Emails_2-eu'])(
  'names the dead letters of %s plainly',
  (id) => {
    expect(defaultDeadLetterTopic(id)).toBe(`dlq.${id}`)
  },
)

it('appends a hash to a name that is altered or taken', () => {
  expect(defaultDeadLetterTopic('a:b')).toMatch(/^dlq\.a_b-[\da-f]{16}$/)
  expect(defaultDeadLetterTopic('a_b', 'x.', () => true)).toMatch(/^x\.a_b-[\da-f]{16}$/)
})

it('gives no two queues the same dead-letter topic or redrive topic', async () => {
  const unit = fc.constantFrom(...'a_:주문', '\ud800', '\ud801', '.redriven', 'x'.repeat(118))
  const property = fc.property(fc.array(fc.string({ unit, minLength: 1, maxLength: 4 })), (ids) => {
    const imitations = ids.map((id) => defaultDeadLetterTopic(id).slice('dlq.'.length))
    const topics = [...new Set([...ids, ...imitations])]
      .map((id) => defaultDeadLetterTopic(id))
      .flatMap((topic) => [topic, `${topic}.redriven`])
    expect(topics.flatMap((topic) => validateTopicName(topic) ?? [])).toEqual([])
    expect(new Set(topics).size).toBe(topics.length)
  })
  await fc.assert(property, { examples: [[['주문', '문주', 'a', 'a.redriven']]] })
})
