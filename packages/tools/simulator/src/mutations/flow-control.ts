/** Mutations of admission, and of what keeps a follower in the ISR (decision record 0022). */
import type { Edit, Mutation } from './mutation.ts'

const admission = 'server/replication/src/append-admission'
const link = 'server/replication/src/follower-link'
const backlog = 'server/replication/src/partition-backlog'
const congestion = 'server/replication/src/congestion-detector'
const packetLoss = 'tools/simulator/src/busy-links/packet-loss'
const slowFollowers = 'tools/simulator/src/busy-links/slow-followers'
const returningFollowers = 'tools/simulator/src/busy-links/returning-followers'

/** `test`: the module whose tests detect the mutation, if the simulation does not. */
function rule(name: string, module: string, { test, ...edit }: Edit & { test?: string }): Mutation {
  const detection = test === undefined ? {} : { detectedBy: `packages/${test}.test.ts` }
  return { rule: name, file: `packages/${module}.ts`, ...edit, ...detection }
}

export const flowControlMutations: readonly Mutation[] = [
  rule('D18: a batch waits for room on its links', link, {
    from: '    return !this.#isFull\n',
    to: '    return true\n',
    test: admission,
  }),
  rule('D18: a quiet topic has a share of a full link', admission, {
    from: 'link.isWithinShare(partition.topicId, bytes, nowMs)',
    to: 'false',
    test: admission,
  }),
  rule('D18: waiting topics take turns', admission, {
    from: '(a, b) => a.endPosition - b.endPosition',
    to: '() => 0',
    test: admission,
  }),
  rule('D18: a slow link does not set the pace', link, {
    from: 'const slownessFactor = 8',
    to: 'const slownessFactor = 1e9',
    test: slowFollowers,
  }),
  rule('D18: a link that is a little slower sets the pace', link, {
    from: 'const slownessFactor = 8',
    to: 'const slownessFactor = 1.5',
    test: slowFollowers,
  }),
  rule('D18: producers wait for a catch-up', admission, {
    from: 'if (!partition.pacingCatchUps(nowMs).every(fits)) return false',
    to: '',
    test: returningFollowers,
  }),
  rule('D12: a wait for a healthy link is no lag', backlog, {
    from: 'const maxTransferMs = 30_000',
    to: 'const maxTransferMs = 0',
    test: slowFollowers,
  }),
  rule('D12: a stall that other links share is no lag', congestion, {
    from: 'return stalling.length > 0 &&',
    to: 'return false &&',
    test: packetLoss,
  }),
  rule('D12: a stall of one link is no congestion', congestion, {
    from: 'const compared = others.length > 0 ? others : inUse',
    to: 'const compared = inUse',
    test: packetLoss,
  }),
  rule('D12: a follower leaves before clients give up', backlog, {
    from: 'const maxCongestedLagMs = 25_000',
    to: 'const maxCongestedLagMs = 1e9',
    test: packetLoss,
  }),
  rule(
    'D12: a stream that closes during congestion is not lost',
    'server/replication/src/leader-replica',
    {
      from: 'if (this.#options.admission.congestion.explainsDelayOf(progress.nodeId, this.#nowMs())) return',
      to: '',
      test: packetLoss,
    },
  ),
]
