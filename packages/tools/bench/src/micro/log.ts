import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import { type Log, LogDirectory, OpenFiles } from '@naru/log'
import { zeroTopicId } from '@naru/model'
import { nodeFileSystem, systemClock, systemRandom } from '@naru/platform'
import { assignOffset, readBatchHeader } from '@naru/records'
import { PartitionState } from '@naru/replicas'
import { newBatch, recordsPerBatch } from './batches.ts'
import type { Microbenchmark } from './microbenchmark.ts'

const config = {
  segmentBytes: 1 << 30,
  segmentMs: 604_800_000,
  segmentIndexBytes: 10_485_760,
  indexIntervalBytes: 4_096,
  retentionMs: -1,
  retentionBytes: -1,
  fileDeleteDelayMs: 0,
}
const journalBytes = 64 << 10
/** 6 MB: close enough to the log end to be read without the thread pool. */
const readBatches = 400

export interface LogBenchmarks extends AsyncDisposable {
  readonly benchmarks: readonly Microbenchmark[]
}

/** Creates the logs under `path`. Writes reach the page cache between samples, and reads hit it. */
export async function logBenchmarks(path: string): Promise<LogBenchmarks> {
  const directory = await LogDirectory.open({
    path: join(path, 'data'),
    fileSystem: nodeFileSystem,
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    openFiles: new OpenFiles(nodeFileSystem, 100),
    journal: {
      fileCount: 3,
      fileBytes: journalBytes,
      maxFileBytes: journalBytes,
      maxFileCount: 3,
    },
    configOf: () => config,
    onOffline: (error) => {
      throw error
    },
  })
  const newLog = async (name: string, state = new PartitionState()) => {
    const identity = { name, topicId: zeroTopicId, firstOffset: 0n }
    const log = await directory.createLog({ ...identity, flushMode: 'never', config })
    await directory.load(log, state)
    return { log, state }
  }
  return {
    benchmarks: [
      appendBenchmark(await newLog('written-0')),
      await fetchBenchmark(await newLog('read-0')),
    ],
    [Symbol.asyncDispose]: () => directory.close(),
  }
}

interface Partition {
  readonly log: Log
  readonly state: PartitionState
}

function append({ log, state }: Partition, batch: Buffer): void {
  assignOffset(batch, 0, { baseOffset: log.logEndOffset, leaderEpoch: 0 })
  const header = readBatchHeader(batch)
  log.append(batch, header)
  state.replay(header)
}

function confirmed(log: Log): Promise<void> {
  return new Promise((resolve) => {
    log.onConfirmed = () => {
      if (log.confirmedOffset === log.logEndOffset) resolve()
    }
    log.onConfirmed()
  })
}

function appendBenchmark(partition: Partition): Microbenchmark {
  // The batch can be reused because it is never read back.
  const batch = newBatch()
  return {
    name: 'append',
    run(batches) {
      for (let count = 0; count < batches; count++) append(partition, batch)
    },
    settle: () => confirmed(partition.log),
  }
}

async function fetchBenchmark(partition: Partition): Promise<Microbenchmark> {
  const { log } = partition
  for (let count = 0; count < readBatches; count++) append(partition, newBatch())
  await confirmed(log)
  const maxBytes = log.sizeBytes / readBatches
  const upTo = log.logEndOffset
  let offset = 0n
  return {
    name: 'fetch: read from the page cache',
    async run(batches) {
      for (let count = 0; count < batches; count++) {
        const bytes = await log.read({ offset, maxBytes, upTo, minOneBatch: true })
        if (bytes.length !== maxBytes)
          throw new Error(`Read ${bytes.length} bytes at offset ${offset}, expected ${maxBytes}`)
        offset = (offset + BigInt(recordsPerBatch)) % upTo
      }
    },
  }
}
