// Usage: node dev/prepare-tests.ts
// Downloads and compiles what the global setup of the slow tier needs, which then finds it cached.
import { hasLibrdkafka } from '../test/faults/clients/librdkafka-consumer.ts'
import { prepareExamples } from '../test/support/example-programs.ts'
import { setup as downloadKafkaAndFlink } from '../test/support/flink-ready.ts'

await prepareExamples()
await hasLibrdkafka()
downloadKafkaAndFlink()
