/** Mutations of the rules that keep retention from deleting records early, or never. */
import type { Mutation } from './mutation.ts'

const log = (name: string) => `packages/server/log/src/${name}.ts`
const tiering = (name: string) => `packages/server/tiering/src/${name}.ts`
const ruleTests = log('retention.test')
const appendTests = log('append-times.test')
const storeTests = tiering('leader/retention.test')

export const retentionMutations: readonly Mutation[] = [
  {
    rule: 'the built-in retention counts from the append',
    file: log('retention'),
    from: 'Math.max(largestTimestampMs, appendedMs)',
    to: 'largestTimestampMs',
    detectedBy: ruleTests,
  },
  {
    rule: 'a retention that is set counts from timestamps alone',
    file: 'packages/common/model/src/topic-config.ts',
    from: "chosen('retention.ms') === undefined",
    to: 'true',
    detectedBy: 'packages/server/replicas/src/topic-configs.test.ts',
  },
  {
    rule: 'a local segment has an append time',
    file: log('segment-metadata'),
    from: 'countsFromAppend ? latest(writtenMsOf, segment) : undefined',
    to: 'undefined',
    detectedBy: storeTests,
  },
  {
    rule: 'a wrong clock does not date a segment',
    file: log('append-times'),
    from: 'isClockWrong || ',
    to: '',
    detectedBy: appendTests,
  },
  {
    rule: 'an append time in the future does not keep a segment',
    file: log('segment-metadata'),
    from: 'modifiedMs > nowMs ?',
    to: 'false ?',
    detectedBy: appendTests,
  },
  {
    rule: 'appends do not renew a segment for ever',
    file: log('roll-policy'),
    from: 'nowMs - firstAppendMs > retentionMs',
    to: 'false',
    detectedBy: appendTests,
  },
  {
    rule: 'a copied segment takes the latest time of its records',
    file: log('append-times'),
    from: 'Math.max(inheritedMs, times[++index]?.appendedMs ?? 0)',
    to: 'Math.min(inheritedMs, times[++index]?.appendedMs ?? 0)',
    detectedBy: appendTests,
  },
  {
    rule: 'a remote segment counts from its upload',
    file: tiering('leader/retention'),
    from: 'Number(uploadedMs)',
    to: '0',
    detectedBy: storeTests,
  },
  {
    rule: 'a merge spans at most half of the built-in retention',
    file: tiering('leader/merger'),
    from: 'retainedSinceMs(describeExtent(extent), soon)',
    to: 'retainedSinceMs(describeExtent(extent), {})',
    detectedBy: storeTests,
  },
  {
    rule: 'a merge does not renew the time of the upload',
    file: tiering('leader/merger'),
    from: '...extent, retainedFromMs, uploadedMs',
    to: '...extent, retainedFromMs',
    detectedBy: tiering('leader/merger.test'),
  },
  {
    rule: 'local retention needs a confirmed clock',
    file: 'packages/server/replicas/src/cleanup/retention-task.ts',
    from: 'replica.deps.clusterTime.expiryTimeMs()',
    to: 'this.#options.clock.now()',
    detectedBy: storeTests,
  },
  {
    rule: 'remote retention needs a confirmed clock',
    file: tiering('leader/retention'),
    from: 'deps.clusterTime.expiryTimeMs()',
    to: 'deps.clock.now()',
    detectedBy: storeTests,
  },
  {
    rule: 'the expiry of a deleted topic needs a confirmed clock',
    file: tiering('deletion/remote-log-deleter'),
    from: 'clusterTime.expiryTimeMs()',
    to: 'this.#ports.clock.now()',
    detectedBy: tiering('deletion/remote-log-deleter.test'),
  },
  {
    rule: 'the expiry of a shared object needs a confirmed clock',
    file: tiering('shared/shared-object-deleter'),
    from: '<= expiryTimeMs',
    to: '<= nowMs',
    detectedBy: tiering('shared/shared-uploads.test'),
  },
]
