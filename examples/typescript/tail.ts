/** Follows a topic from the earliest offset: node tail.ts TOPIC */
import { type Batch, follow } from './calls.ts'

const [topic] = process.argv.slice(2)
let cursor = ''

await follow<{ batch?: Batch; cursor: string }>('naru.v1.ConsumerService/Tail', {
  // Once there is a cursor, it replaces the position.
  start: () => ({ topic, position: { earliest: {} }, cursor }),
  handle(frame) {
    for (const { offset, value } of frame.batch?.records ?? [])
      console.log(`${topic}/${frame.batch?.partition}@${offset}  ${value}`)
    cursor = frame.cursor
  },
})
