import { crc32 } from 'node:zlib'
import { partitionForKey } from '@naru/client'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { StreamsBuilder } from '../dsl/streams-builder.ts'
import type { TaskOffset } from '../processor/ports.ts'
import type { SingleRecord } from '../processor/single-record.ts'
import { TaskHarness } from '../testing/task-harness.ts'
import { Rewinds } from './rewinds.ts'

const committedAt = (offset: number) => [
  { topic: 'in', partition: 0, offset: BigInt(offset), metadata: `naru1 ${offset}` },
]

const copyOf = (key: Buffer | null, offset: number, originTopic = crc32('in')) =>
  ({
    key,
    originTopic,
    originPartition: 0,
    originOffset: offset,
    mergeTime: offset,
  }) as SingleRecord

it('a rewound task processes exactly the unprocessed records, also across restarts', async () => {
  const input = fc.array(fc.tuple(fc.option(fc.nat(5)), fc.nat(2)), {
    minLength: 1,
    size: 'medium',
  })
  const cuts = fc.tuple(fc.nat(100), fc.nat(100), fc.nat(100))
  const builder = new StreamsBuilder()
  builder.stream('in').to('out')
  await fc.assert(
    fc.asyncProperty(
      input,
      cuts,
      fc.nat(100),
      fc.integer({ min: 1, max: 30 }),
      async (pairs, starts, copied, stepsPerRun) => {
        const end = Math.min(copied, pairs.length)
        const rewinds = new Rewinds('in', 3)
        const expected: string[] = []
        const records = pairs.map(([id, any], offset) => {
          const key = id === null ? null : Buffer.from(`${id}`)
          const partition = key ? partitionForKey(key, 3) : any
          if (offset >= end || offset >= starts[partition]!) expected.push(`${offset}`)
          if (offset < end && offset >= starts[partition]!)
            rewinds.add(partition, copyOf(key, offset))
          const value = Buffer.from(`${offset}`)
          return { offset: BigInt(offset), key, value, timestamp: offset, headers: [] }
        })
        const rewound = rewinds.offsets(committedAt(end))!
        let committed: TaskOffset[] = rewound.length > 0 ? rewound : committedAt(end)
        const output: (string | null)[] = []
        while (committed[0]!.offset < records.length) {
          const harness = new TaskHarness(builder.build(), { partition: 0, committed })
          const progress = { nextOffset: BigInt(records.length), isCaughtUp: true }
          harness.task.addRecords('in', records.slice(Number(committed[0]!.offset)), progress)
          harness.task.process(stepsPerRun)
          committed = await harness.task.flush()
          output.push(...harness.values())
        }
        expect(output).toEqual(expected)
        expect(committed[0]!.metadata).not.toContain('replay')
      },
    ),
  )
})

it.each([
  ['a record names no input', [copyOf(Buffer.from('a'), 1, -1)]],
  ['too many have no key', Array.from({ length: 900 }, (_, offset) => copyOf(null, offset))],
])('there is no rewind if %s', (_, records) => {
  const rewinds = new Rewinds('in', 1)
  for (const record of records) rewinds.add(0, record)
  expect(rewinds.offsets(committedAt(1000))).toBeUndefined()
})
