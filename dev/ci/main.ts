// The steps of .ci/run that need the shards. SHARD is a number or, except for `next`, "all". The
// change begins after the commit BASE.
//   list SHARD                             Prints the slow files that every run of a shard takes.
//   changed SHARD BASE [ELAPSED STAGE]     Prints the files that a run adds for the change; with
//                                          the seconds of the run and of its slow tests so far,
//                                          only those for which it still has time.
//   next SHARD                             Prints the shard whose turn follows.
//   summary BASE DIRECTORY STATUS FILE...  Summarizes a run of these files, whose last stage has
//                                          exited with STATUS. Exits with 1 if the run has failed.
import { readDurations } from '../../test/support/durations.ts'
import { changedPaths, inTime, secondsOf, testsOf, within } from './changes.ts'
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

function filesOf(shard?: string): readonly string[] {
  return shard === 'all' ? shards.flat() : (shards[parseShard(shard) - 1] ?? [])
}

/** The files of the components that have changed after `base`, except for those in `selected`. */
function changedTests(base: string, selected: readonly string[]): string[] {
  const others = shards.flat().filter((file) => !selected.includes(file))
  return testsOf(changedPaths(base), others.sort())
}

switch (command) {
  case 'list':
    console.log([...fixed, ...filesOf(args[0])].join('\n'))
    break
  case 'changed': {
    const [shard, base = '', elapsed = '0', stage = '0'] = args
    const own = filesOf(shard)
    const durations = readDurations()
    const spareSeconds = maxShardedSeconds - secondsOf(own, durations)
    const files = within(spareSeconds, changedTests(base, own), durations)
    const progress = {
      elapsedSeconds: Number(elapsed),
      recordedSeconds: secondsOf([...fixed, ...own], durations),
      actualSeconds: Number(stage),
    }
    for (const file of inTime(files, progress, durations)) console.log(file)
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
    reject(`the command must be list, changed, next or summary, got ${command}`)
}
