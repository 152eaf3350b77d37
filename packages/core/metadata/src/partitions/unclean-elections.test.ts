import { beforeEach, describe, expect, it } from 'vitest'
import { TestCluster } from '../testing/cluster.ts'
import {
  mayNeedUncleanElection,
  uncleanElectionCandidates,
  uncleanElectionKey,
} from './unclean-elections.ts'

let cluster: TestCluster
beforeEach(() => {
  cluster = new TestCluster(1, 2, 3)
})

/** The replicas that could be elected. */
const electable = () =>
  [...uncleanElectionCandidates(cluster.image, cluster.settings)].map(({ replicas }) => replicas)

const onlyOneComplete = (configs: Record<string, string> = {}) => {
  cluster.topic([1, 2, 3], { 'min.insync.replicas': '1', ...configs })
  cluster.fence(2, 3, 1)
  expect(cluster.partition).toMatchObject({ leader: -1, isr: [], elr: [1] })
}

const allowed = { [uncleanElectionKey]: 'true' }

function setForBroker(broker: string, value: string | null): void {
  const operation = value === null ? 'delete' : 'set'
  const changes = [{ name: uncleanElectionKey, operation, value } as const]
  cluster.runOrThrow({ type: 'alterBrokerConfig', broker, changes, validateOnly: false })
}

function setForTopic(value: string): void {
  const changes = [{ name: uncleanElectionKey, operation: 'set', value } as const]
  cluster.runOrThrow({ type: 'alterTopicConfig', topic: 'orders', changes, validateOnly: false })
}

describe('unclean election candidates', () => {
  it('are the unfenced replicas of a leaderless partition', () => {
    onlyOneComplete(allowed)
    expect(electable()).toEqual([])
    cluster.unfence(3)
    expect(electable()).toEqual([[3]])
    cluster.unfence(2)
    expect(electable()).toEqual([[2, 3]])
    // The ELR member is elected as soon as it is unfenced.
    cluster.unfence(1)
    expect(cluster.partition.leader).toBe(1)
    expect(electable()).toEqual([])
  })

  it('are empty if the only replica is fenced', () => {
    cluster.topic([1], allowed)
    cluster.fence(1)
    expect(electable()).toEqual([])
  })

  it('are empty unless unclean election is enabled', () => {
    onlyOneComplete()
    cluster.unfence(2)
    expect(electable()).toEqual([])
    setForTopic('true')
    expect(electable()).toEqual([[2]])
  })

  it("follow config precedence: topic, controller's broker, cluster-wide, static", () => {
    onlyOneComplete()
    cluster.unfence(2)
    const isAllowed = () => electable().length > 0
    const { settings } = cluster
    const { configDefault } = settings
    cluster.settings = {
      ...settings,
      configDefault: (name) => (name === uncleanElectionKey ? 'true' : configDefault(name)),
    }
    expect(isAllowed()).toBe(true)
    setForBroker('', 'false')
    expect(isAllowed()).toBe(false)
    setForBroker('2', 'true')
    expect(isAllowed()).toBe(false)
    setForBroker('1', 'true')
    expect(isAllowed()).toBe(true)
    setForTopic('false')
    expect(isAllowed()).toBe(false)
    setForTopic('true')
    setForBroker('1', 'false')
    expect(isAllowed()).toBe(true)
  })
})

describe('an unclean election check is triggered by', () => {
  const triggersCheck = (change: () => void) => {
    change()
    return mayNeedUncleanElection(cluster.records)
  }

  it.each<[string, boolean, () => void]>([
    ['fencing the last ISR member', true, () => cluster.fence(1)],
    ['unfencing a broker', true, () => cluster.unfence(3)],
    ['a topic config change', true, () => setForTopic('true')],
    ['a cluster-wide config change', true, () => setForBroker('', 'true')],
    ['a broker registration', false, () => cluster.start(3)],
    ['an ISR change', false, () => cluster.propose([1], { bump: true })],
  ])('%s: %s', (_, expected, change) => {
    cluster.topic([1, 2, 3], { 'min.insync.replicas': '1' })
    cluster.fence(2, 3)
    expect(triggersCheck(change)).toBe(expected)
  })

  it('no unrelated change', () => {
    cluster.topic([1, 2, 3])
    expect(triggersCheck(() => cluster.fence(1))).toBe(false)
    const changes = [{ name: 'retention.ms', operation: 'set', value: '1' } as const]
    const request = { topic: 'orders', changes, validateOnly: false }
    expect(triggersCheck(() => cluster.runOrThrow({ type: 'alterTopicConfig', ...request }))).toBe(
      false,
    )
  })

  it('a full partition record without a leader', () => {
    cluster.topic([1])
    const { records } = cluster
    expect(mayNeedUncleanElection(records)).toBe(false)
    const leaderless = { type: 'partition', ...cluster.partition, leader: -1 } as const
    expect(mayNeedUncleanElection([leaderless])).toBe(true)
  })
})
