/** Mutations of the demotion of sick brokers (decision record 0013). */
import type { Mutation } from './mutation.ts'

const policy = 'core/metadata/src/brokers/demotion-policy'
const diagnosis = 'core/metadata/src/brokers/diagnosis'
const liveness = 'core/metadata/src/brokers/broker-liveness'
const isrPolicy = 'core/partition/src/isr-policy'
const impairedFollowers = 'core/partition/src/impaired-followers'
const diskProbe = 'server/log/src/resources/disk-probe'
const linkProbes = 'server/replication/src/link-probes'
const demotedController = 'server/consensus/src/controller/demoted-controller'

/** `test`: the module whose tests detect the mutation, if the simulation does not. */
function rule(
  name: string,
  module: string,
  { test, ...edit }: { from: string; to: string; test?: string },
): Mutation {
  const detection = test === undefined ? {} : { detectedBy: `packages/${test}.test.ts` }
  return { rule: name, file: `packages/${module}.ts`, ...edit, ...detection }
}

const handovers = 'tools/simulator/src/sick-brokers/handovers'

const handoverRules: readonly Mutation[] = [
  rule(
    'D23: a planned leader change waits for the successor',
    'server/consensus/src/controller/handover-barrier',
    {
      from: 'if (behind.length === 0) return undefined',
      to: 'if (behind.length >= 0) return undefined',
      test: handovers,
    },
  ),
  rule('D23: a leader acknowledges only what its successor has', 'core/partition/src/leader-acks', {
    from: 'if (this.#successors.has(nodeId))',
    to: 'if (false)',
    test: handovers,
  }),
]

const contactMonitor = 'server/replication/src/contact-monitor'
const blackouts = 'tools/simulator/src/sick-brokers/blackouts'

const contactRules: readonly Mutation[] = [
  rule('D25: a leader without contact holds acks=1 writes', 'core/partition/src/leader-acks', {
    from: ' && this.#mustHold()',
    to: ' && false',
    test: blackouts,
  }),
  rule('D25: held writes are released only with a lease', contactMonitor, {
    from: ' && view.hasLease()',
    to: '',
    test: blackouts,
  }),
  rule(
    'D25: a replaced leader releases no writes',
    'server/replicas/src/partitions/replica-roles',
    {
      from: ' || isReplaced()',
      to: '',
      test: blackouts,
    },
  ),
  rule('D25: a shard of the same host is no contact', contactMonitor, {
    from: ' || !view.isRemote(peer)',
    to: '',
    test: blackouts,
  }),
  rule('D25: a leader pings the voters before it holds writes', contactMonitor, {
    from: 'silentMs >= pingAfterMs || ',
    to: '',
    test: blackouts,
  }),
]

const diagnosisRules: readonly Mutation[] = [
  rule('a full disk is demoted', diagnosis, {
    from: "found.push(demotion('disk-full'))",
    to: 'found.push()',
  }),
  rule('a hung disk is demoted', diagnosis, {
    from: "found.push(demotion('disk-hung'))",
    to: 'found.push()',
  }),
  rule('a slow disk is demoted', diagnosis, {
    from: "found.push(demotion('disk-slow'))",
    to: 'found.push()',
  }),
  rule('a broker with two broken links is demoted', diagnosis, {
    from: 'if (cutOff.has(nodeId) || ',
    to: 'if (',
  }),
  rule('a broker stays demoted while one of its links is broken', diagnosis, {
    from: ' || isStillCutOff',
    to: '',
    test: policy,
  }),
  rule('a disk demotes only its own directory', diagnosis, {
    from: '({ directoryId, path, reason })',
    to: '({ ...wholeBroker, reason })',
  }),
  rule('a full disk is demoted only if a peer has space', diagnosis, {
    from: '!peer.isFull && ',
    to: '',
  }),
  rule('a hung disk is demoted only if a peer is faster', diagnosis, {
    from: 'slowdownFactor, peers()) > 0',
    to: 'slowdownFactor, peers()) >= 0',
  }),
  rule('a slow disk is demoted only if most peers are faster', diagnosis, {
    from: '> others.length / 2',
    to: '> 0',
    test: policy,
  }),
  rule('a slow disk stays demoted just below the limit', diagnosis, {
    from: '2 * disk.latencyMs',
    to: 'disk.latencyMs',
    test: policy,
  }),
  rule('a metadata disk is no basis for comparison', diagnosis, {
    from: 'broker.directories.includes(directoryId)',
    to: 'true',
  }),
  rule('a single broken link demotes neither end', diagnosis, {
    from: 'countBroken(worst) < 2',
    to: 'countBroken(worst) < 1',
  }),
  rule('a broken link counts only if the peer reaches another broker', diagnosis, {
    from: 'connected.has(peer) && ',
    to: '',
    test: policy,
  }),
]

const policyRules: readonly Mutation[] = [
  rule('a full disk is demoted only after its peers have measured', policy, {
    from: "  'disk-full': 1_500,\n",
    to: '',
  }),
  rule('a hung disk is demoted only after its peers have reported', policy, {
    from: "  'disk-hung': 750,\n",
    to: '',
  }),
  rule('disks that were all full may recover at different times', policy, {
    from: 'const recoverySkewMs = 3_000',
    to: 'const recoverySkewMs = 0',
    test: policy,
  }),
  rule('a demotion ends by itself', policy, {
    from: 'sinceMs + tracked.probationMs',
    to: 'Infinity',
  }),
  rule('a demotion outlasts its diagnosis', policy, {
    from: 'sinceMs + tracked.probationMs',
    to: 'sinceMs',
    test: policy,
  }),
  rule('a relapse doubles the probation', policy, {
    from: '2 * tracked.probationMs',
    to: 'tracked.probationMs',
    test: policy,
  }),
  rule("only an operator ends an operator's demotion", policy, {
    from: "reason !== 'operator'",
    to: 'true',
    test: policy,
  }),
  rule('a broker without peers keeps its demotion', policy, {
    from: 'this.#reporting.length > 1',
    to: 'this.#reporting.length > 0',
    test: policy,
  }),
  rule('a pause of the controller does not count as observation', policy, {
    from: 'const maxStepMs = 1_000',
    to: 'const maxStepMs = Infinity',
    test: policy,
  }),
  rule('a broker that returns is not blamed for the links that broke meanwhile', policy, {
    from: 'const reprobeMs = 5_000',
    to: 'const reprobeMs = 0',
    test: policy,
  }),
]

const effectRules: readonly Mutation[] = [
  rule(
    'the least impaired member of the ISR leads',
    'core/metadata/src/partitions/partition-change',
    {
      from: '.sort((a, b) => impairmentOf(a) - impairmentOf(b))',
      to: '',
    },
  ),
  rule('a stalled leader yields to the ELR', 'core/metadata/src/partitions/partition-change', {
    from: '[fromIsr, ...elr]',
    to: '[fromIsr]',
    test: 'core/metadata/src/brokers/demotions',
  }),
  rule('D21: a demoted follower leaves the ISR', isrPolicy, {
    from: 'this.#withoutImpaired([...retained, ...joining])',
    to: '[...retained, ...joining]',
  }),
  rule('D21: a demoted follower rejoins an ISR that needs it', isrPolicy, {
    from: 'return fitter.length < this.#leader.registration.minIsr',
    to: 'return false',
    test: impairedFollowers,
  }),
  rule('D22: a leader that loses two healthy followers keeps one in the ISR', isrPolicy, {
    from: '.filter(isHealthyFollower).length >= 2',
    to: '.filter(isHealthyFollower).length < 0',
    test: impairedFollowers,
  }),
  rule('a demoted controller transfers the leadership', demotedController, {
    from: 'impairmentOf(voter) < own',
    to: 'impairmentOf(voter) < 0',
  }),
  rule('R16: a node with a hung disk applies committed metadata', 'core/raft/src/raft', {
    from: 'includesUnsaved: isWriteOverdue',
    to: 'includesUnsaved: false',
    test: 'core/raft/src/overdue-write',
  }),
  rule('a broker that applies no metadata is fenced', liveness, {
    from: 'const stalledMetadataTimeouts = 2',
    to: 'const stalledMetadataTimeouts = Infinity',
    test: liveness,
  }),
]

const probeRules: readonly Mutation[] = [
  rule('a disk probe excludes the delay of the event loop', diskProbe, {
    from: 'finishMs(file.sizeBytes())',
    to: 'clock.monotonic()',
    test: diskProbe,
  }),
  rule('a disk probe excludes the wait behind other work', diskProbe, {
    from: 'latencyMs < slowDiskMs || !mayBeBusy',
    to: 'true',
    test: diskProbe,
  }),
  rule('light work does not excuse a slow probe', diskProbe, {
    from: ' || !mayBeBusy',
    to: '',
    test: diskProbe,
  }),
  rule('a link probe needs packets of the full size', linkProbes, {
    from: 'Buffer.alloc(16 << 10)',
    to: 'Buffer.alloc(16)',
  }),
  rule('a link is broken only if replication is stalled', linkProbes, {
    from: "isStalled ? 'unreachable' : 'unknown'",
    to: "'unreachable'",
    test: linkProbes,
  }),
  rule('a demoted broker probes its links without a stall', linkProbes, {
    from: 'if (isDemoted) for',
    to: 'if (false) for',
    test: linkProbes,
  }),
  rule('silence without a controller does not break a link', linkProbes, {
    from: '      if (!hasLease) link.forgetSilence()\n',
    to: '',
    test: linkProbes,
  }),
]

export const demotionMutations: readonly Mutation[] = [
  ...handoverRules,
  ...contactRules,
  ...diagnosisRules,
  ...policyRules,
  ...effectRules,
  ...probeRules,
]
