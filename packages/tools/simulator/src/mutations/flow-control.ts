/** Mutations of admission, and of what keeps a follower in the ISR (decision record 0022). */
import type { Edit, Mutation } from './mutation.ts'

const admission = 'server/replication/src/append-admission'
const link = 'core/partition/src/links/follower-link'
const links = 'core/partition/src/links/follower-links'
const backlog = 'core/partition/src/links/partition-backlog'
const verdicts = 'core/partition/src/links/verdicts'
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
  rule('D18: a slow link does not set the pace', links, {
    from: 'const slownessFactor = 8',
    to: 'const slownessFactor = 1e9',
    test: slowFollowers,
  }),
  rule('D18: a link that is a little slower sets the pace', links, {
    from: 'const slownessFactor = 8',
    to: 'const slownessFactor = 1.5',
    test: slowFollowers,
  }),
  rule('D18: a silent link does not set the pace', links, {
    from: 'isDown || link.isStalled(nowMs)',
    to: 'isDown',
    test: verdicts,
  }),
  rule('D18: a batch waits for the links that it needs', backlog, {
    from: 'healthy.length < this.#needed',
    to: 'false',
    test: verdicts,
  }),
  rule('D18: producers wait for a catch-up', backlog, {
    from: 'catchUp.speed(nowMs) >',
    to: '0 >',
    test: returningFollowers,
  }),
  rule('D18: a sole replica does not wait for a catch-up', backlog, {
    from: '?? Number.POSITIVE_INFINITY),',
    to: '?? 0),',
    test: admission,
  }),
  rule('D12: a wait for a healthy link is no lag', backlog, {
    from: 'const maxDelayMs = 25_000',
    to: 'const maxDelayMs = 0',
    test: slowFollowers,
  }),
  rule('D12: a wait for a slow link is lag', backlog, {
    from: " || this.verdictOn(nodeId, nowMs) !== 'healthy'",
    to: '',
    test: slowFollowers,
  }),
  rule('D12: a stuck follower lags on a healthy link', backlog, {
    from: 'if (isUnsent || link.isStalled(nowMs)) ',
    to: '',
    test: verdicts,
  }),
  rule('D12: a stall that other links share is no lag', links, {
    from: 'if (this.#isCongested(link, nowMs))',
    to: 'if (false)',
    test: packetLoss,
  }),
  rule('D12: a stall of one link is no congestion', links, {
    from: 'others.length > 0 ? others : [link]',
    to: '[...others, link]',
    test: packetLoss,
  }),
  rule('D12: a follower leaves before clients give up', backlog, {
    from: 'const maxDelayMs = 25_000',
    to: 'const maxDelayMs = 1e9',
    test: packetLoss,
  }),
  rule('D12: a stream that closes during congestion is not lost', 'core/partition/src/isr-policy', {
    from: "{ isDown: true }) === 'silent'",
    to: '{ isDown: true }) !== undefined',
    test: verdicts,
  }),
  rule('D16: retention waits for a follower that resets', 'core/partition/src/reset-holds', {
    from: 'else if (needed < limit)',
    to: 'else if (false)',
    test: 'tools/simulator/src/tiering/slow-follower',
  }),
]
