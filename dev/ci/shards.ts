/** Divides the slow test files into those that every CI run includes, and shards of the rest. */
import { hash } from 'node:crypto'
import { globSync } from 'node:fs'
import { basename } from 'node:path'
import { components } from '../../test/components.ts'
import { type Durations, readDurations } from '../../test/support/durations.ts'
import { root } from '../../test/support/sources.ts'
import { componentTests, simulationTests } from '../../test/support/test-patterns.ts'

/**
 * The recorded seconds that a shard and the changed components may take together. With three files
 * at a time, that keeps a run under 55 minutes on two cores that have run the tests before.
 */
export const maxShardedSeconds = 5700

/** Enough shards that a new machine, which has yet to download the servers, runs one in an hour. */
export const shardCount = 12

/** The slow files whose failure must not wait for the turn of a shard. */
export const coreFiles: readonly string[] = [
  // Python, Go and shell
  'test/examples/library-units.test.ts',
  'test/lint/lint.test.ts',
  // Kills and restarts
  'test/broker/kill-loop.test.ts',
  'test/replication/kill.test.ts',
  'test/replication/faults.test.ts',
  'test/upgrades/rolling-upgrade.test.ts',
  // The quorum
  'test/quorum/kill.test.ts',
  'test/quorum/formation.test.ts',
  // Transactions
  'test/client/exactly-once.test.ts',
  'test/transactions/interfaces.test.ts',
  // Protocols and ACLs
  'test/grpc/records.test.ts',
  'test/grpc/admin.test.ts',
  'test/compatibility/differential.test.ts',
  'test/security/authorization.test.ts',
  // A restore
  'test/tiering/restore.test.ts',
  // One for each service
  'test/connectors/file.test.ts',
  'test/console/api.test.ts',
  'test/mirror/mirror.test.ts',
  'test/queues/worker-cluster.test.ts',
  'test/registry/registry.test.ts',
  'test/rest-proxy/rest-proxy.test.ts',
  'test/sql/server.test.ts',
  'test/streams/runtime.test.ts',
]

/** Every slow file, exactly once. Paths are relative to the repository root. */
export interface ShardPlan {
  /** The simulations and the core. */
  readonly fixed: readonly string[]
  /** Shard K is at index K - 1. */
  readonly shards: readonly (readonly string[])[]
}

/** Returns the plan for the files of this checkout. */
export function planShards(): ShardPlan {
  const find = (patterns: readonly string[]) =>
    globSync(patterns, { cwd: root, exclude: (path) => basename(path) === 'node_modules' }).sort()
  const excluded = find(simulationTests.exclude)
  const simulations = find(simulationTests.include).filter((file) => !excluded.includes(file))
  const fixed = [...simulations, ...coreFiles]
  const isSharded = (file: string) => !fixed.includes(file)
  const files = find(Object.keys(components).map(componentTests)).filter(isSharded)
  const durations = Object.entries(readDurations()).filter(([file]) => isSharded(file))
  return { fixed, shards: divide(files, Object.fromEntries(durations), shardCount) }
}

/**
 * Divides `files` into `count` shards of about the same duration.
 *
 * Shards take turns, so a file should stay in its shard: one that moves from the next shard to the
 * one that has just run misses its turn. Giving the longest file to the shortest shard, the usual
 * method, would move most files whenever one duration changes. Instead, the files are ordered by a
 * hash of their paths, and that sequence is cut into ranges of equal duration. A changed duration
 * moves only files next to a cut. Adding or deleting a file moves none: until the durations are
 * recorded again, a new file counts as zero, and a deleted one keeps its place in the sequence.
 */
export function divide(files: readonly string[], durations: Durations, count: number): string[][] {
  const sequence = [...new Set([...files, ...Object.keys(durations)])]
    .map((file) => ({ file, key: hash('sha1', file), seconds: durations[file] ?? 0 }))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
  const total = sequence.reduce((sum, { seconds }) => sum + seconds, 0)
  if (total === 0) throw new Error('.ci/durations.json must have the duration of a sharded file')
  const shards = Array.from({ length: count }, (): string[] => [])
  let start = 0
  for (const { file, seconds } of sequence) {
    // A file that spans a cut goes to the side that has most of it.
    const index = Math.floor(((start + seconds / 2) * count) / total)
    shards[Math.min(index, count - 1)]?.push(file)
    start += seconds
  }
  return shards.map((shard) => shard.filter((file) => files.includes(file)).sort())
}
