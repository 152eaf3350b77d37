/**
 * Runs one workload with `@naru/streams`. `StreamsBench.java` has the same ones.
 * Prints a line after the warm-up and one after the last commit, then waits for its input to close.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { serdes } from '@naru/client'
import { KafkaStreams, StreamsBuilder } from '@naru/streams'
import { delayCommits } from './delay-commits.ts'

const commitDelayMs = Number(process.argv[2])
const [workload, bootstrap = '', applicationId = '', stateDir = '', guarantee, ...rest] =
  process.argv.slice(3)
const [input = '', table = '', output = ''] = rest
const [warmUpRecords, totalRecords] = rest.slice(3).map(Number)

const finished = Promise.withResolvers<void>()
let seen = 0
const builder = new StreamsBuilder({ defaultValueSerde: serdes.string })
const stream = builder.stream<string, string>(input).peek(() => {
  if (++seen === warmUpRecords) process.stdout.write('warm\n')
  if (seen === totalRecords) finished.resolve()
})
switch (workload) {
  case 'filter':
    stream.filter((_key, value) => value.charCodeAt(0) % 2 === 0).to(output)
    break
  case 'count':
    stream.groupByKey().count().toStream().to(output)
    break
  case 'windowed-count':
    stream
      .groupByKey()
      .windowedBy({ type: 'tumbling', sizeMs: 60_000 })
      .count()
      .toStream()
      .to(output)
    break
  case 'join':
    stream.join(builder.table<string, string>(table), (left, right) => left + right).to(output)
}

if (commitDelayMs > 0) await delayCommits(bootstrap, commitDelayMs)
const streams = new KafkaStreams(builder.build(), {
  applicationId,
  bootstrap,
  stateDir,
  processingGuarantee: guarantee === 'exactly_once' ? guarantee : 'at_least_once',
})
// A recovery would count records twice.
await streams.on('recovery', finished.reject).start()
await finished.promise
// The last records may still be in a repartition topic.
do await sleep(100)
while (streams.tasks.some(({ lag }) => lag !== 0))
await streams.close()
process.stdout.write('done\n')
process.stdin.resume()
