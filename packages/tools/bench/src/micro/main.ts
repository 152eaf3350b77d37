/** Runs the microbenchmarks, and prints their costs by name as JSON. Requires `--expose-gc`. */
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { logBenchmarks } from './log.ts'
import { type Cost, costOf } from './microbenchmark.ts'
import { produceBenchmarks } from './produce.ts'
import { raftBenchmarks } from './raft.ts'
import { replicationBenchmarks } from './replication.ts'

using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-bench-'))
await using log = await logBenchmarks(directory.path)
const benchmarks = [
  ...produceBenchmarks(),
  ...log.benchmarks,
  ...replicationBenchmarks(),
  ...raftBenchmarks(),
]
const costs: Record<string, Cost> = {}
for (const benchmark of benchmarks) costs[benchmark.name] = await costOf(benchmark)
process.stdout.write(JSON.stringify(costs))
