// The steps of .ci/run that need the shards. SHARD is a number or, except for `next`, "all".
//   list SHARD                        Prints the slow files of a run.
//   next SHARD                        Prints the shard whose turn follows.
//   summary DIRECTORY STATUS FILE...  Summarizes a run of these slow files, whose last stage has
//                                     exited with STATUS. Exits with 1 if the run has failed.
import { planShards, shardCount } from './shards.ts'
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

switch (command) {
  case 'list': {
    const selected = args[0] === 'all' ? shards : [shards[parseShard(args[0]) - 1]]
    console.log([fixed, ...selected].flat().join('\n'))
    break
  }
  case 'next':
    console.log(String((parseShard(args[0]) % shardCount) + 1))
    break
  case 'summary': {
    // The files cannot be selected again, because --record may have changed the shards since.
    const [directory = '', status, ...selected] = args
    const omitted = shards.flat().filter((file) => !selected.includes(file))
    const failures = printSummary({ directory, selected, omitted, hasFailedStage: status !== '0' })
    if (failures > 0) process.exitCode = 1
    break
  }
  default:
    reject(`the command must be list, next or summary, got ${command}`)
}
