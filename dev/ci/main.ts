// The steps of .ci/run that need the shards. SHARD is a number or, except for `next`, "all". The
// change begins after the commit BASE.
//   list SHARD BASE                        Prints the slow files of a run.
//   next SHARD                             Prints the shard whose turn follows.
//   summary BASE DIRECTORY STATUS FILE...  Summarizes a run of these files, whose last stage has
//                                          exited with STATUS. Exits with 1 if the run has failed.
import { readDurations } from '../../test/support/durations.ts'
import { changedPaths, secondsOf, testsOf, within } from './changes.ts'
import { maxShardedSeconds, planShards, shardCount } from './shards.ts'
import { printSummary } from './summary.ts'

function reject(message: string): never {
  console.error(`.ci/run: ${message}`)
  process.exit(2)
}

function parseShard(shard = ''): number {
  if (/^[1-9]\d*$/.test(shard) && Number(shard) <= shardCount) return Number(shard)
  const value = JSON.stringify(shard)
  return reject(`--shard or .ci/shard must be between 1 and ${shardCount}, got ${value}`)
}

const [command, ...args] = process.argv.slice(2)
const { fixed, shards } = planShards()

/** The files of the components that have changed after `base`, except for those in `selected`. */
function changedTests(base: string, selected: readonly string[]): string[] {
  const others = shards.flat().filter((file) => !selected.includes(file))
  return testsOf(changedPaths(base), others.sort())
}

switch (command) {
  case 'list': {
    const [shard, base = ''] = args
    const own = shard === 'all' ? shards.flat() : (shards[parseShard(shard) - 1] ?? [])
    const files = [...fixed, ...own]
    const durations = readDurations()
    const spareSeconds = maxShardedSeconds - secondsOf(own, durations)
    console.log(
      [...files, ...within(spareSeconds, changedTests(base, files), durations)].join('\n'),
    )
    break
  }
  case 'next':
    console.log(String((parseShard(args[0]) % shardCount) + 1))
    break
  case 'summary': {
    // The files cannot be selected again, because --record may have changed the shards since.
    const [base = '', directory = '', status, ...selected] = args
    const deferred = changedTests(base, selected)
    const omitted = shards.flat().filter((file) => ![...selected, ...deferred].includes(file))
    const hasFailedStage = status !== '0'
    if (printSummary({ directory, selected, deferred, omitted, hasFailedStage }) > 0)
      process.exitCode = 1
    break
  }
  default:
    reject(`the command must be list, next or summary, got ${command}`)
}
