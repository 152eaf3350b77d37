import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedDisk } from '@naru/fakes'
import { withChecksum } from '@naru/log'
import { type TopicId, topicPartitionKey } from '@naru/model'
import { expect, it } from 'vitest'
import { HighWatermarkCheckpoint } from './high-watermarks.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAA' as TopicId
const line = `${topicPartitionKey(topicId, 0)} 3 1200\n`

async function load(content: Buffer) {
  const clock = new SimulatedClock()
  const fileSystem = new SimulatedDisk(clock, new SeededRandom(1))
  fileSystem.install('/data/naru-high-watermarks', content.toString())
  const options = { directory: '/data', intervalMs: 1, logger: silentLogger }
  const checkpoint = new HighWatermarkCheckpoint({ ...options, fileSystem, clock })
  await clock.drive(checkpoint.load())
  return checkpoint.take(topicId, 0)
}

it('loads high watermarks with and without a checksum', async () => {
  for (const content of [withChecksum(line), Buffer.from(line)])
    expect(await load(content)).toEqual({ epoch: 3, endOffset: 1200n })
})

it('ignores high watermarks with any flipped bit', async () => {
  for (let bit = 0; bit < 8 * withChecksum(line).length; bit++) {
    const content = withChecksum(line)
    content[bit >> 3]! ^= 1 << (bit & 7)
    expect(await load(content), `bit ${bit}`).toBeUndefined()
  }
})
