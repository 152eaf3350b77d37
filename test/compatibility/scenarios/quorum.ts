/** Quorum requests that are invalid regardless of the voter set. */
import { zeroTopicId } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Responses, Scenarios } from '../../support/broker-driver.ts'

const unknownId = 'AAAAAAAAAAAAAAAAAAAAEA'
const versions = [0, 1, 2]

type TopicSelection = readonly [topicName: string, ...partitions: number[]]

/** DescribeQuorum must name exactly the metadata partition and nothing else. */
const invalidSelections: { readonly [label: string]: readonly TopicSelection[] } = {
  'no topics': [],
  'another topic': [['other', 0]],
  'another partition': [['__cluster_metadata', 1]],
  'more partitions': [['__cluster_metadata', 0, 1]],
  'no partitions': [['__cluster_metadata']],
  'an additional topic': [
    ['__cluster_metadata', 0],
    ['other', 0, 3],
  ],
  'the metadata partition twice': [
    ['__cluster_metadata', 0],
    ['__cluster_metadata', 0],
  ],
}

const invalidVoters: {
  readonly [label: string]: { clusterId?: string; id?: number; dir?: string }
} = {
  'another cluster': { clusterId: unknownId },
  'an empty cluster id': { clusterId: '' },
  'a negative id': { id: -1 },
  'no directory': { dir: zeroTopicId },
  'another cluster and no directory': { clusterId: unknownId, dir: zeroTopicId },
}

export const quorumScenarios: Scenarios = {
  'DescribeQuorum: invalid partitions': async (target) => {
    const responses: Responses = {}
    for (const [label, selection] of Object.entries(invalidSelections)) {
      const topics = selection.map(([topicName, ...partitions]) => {
        return { topicName, partitions: partitions.map((partitionIndex) => ({ partitionIndex })) }
      })
      const options = { versions, isOrdered: true }
      responses[label] = await target.requestAtVersions(apis.describeQuorum, { topics }, options)
    }
    return responses
  },

  'AddRaftVoter, RemoveRaftVoter: invalid voters': async (target) => {
    const responses: Responses = {}
    for (const [label, { clusterId = null, id = 4, dir = unknownId }] of Object.entries(
      invalidVoters,
    )) {
      const voter = { clusterId, voterId: id, voterDirectoryId: dir }
      const listeners = [{ name: 'CONTROLLER', host: 'localhost', port: 1 }]
      const addRequest = { ...voter, timeoutMs: 1_000, listeners, ackWhenCommitted: true }
      responses[`add ${label}`] = await target.requestAtVersions(apis.addRaftVoter, addRequest)
      responses[`remove ${label}`] = await target.request(apis.removeRaftVoter, 0, voter)
    }
    return responses
  },

  'UpdateFeatures: unknown upgrade types': async (target) => {
    const responses: Responses = {}
    for (const upgradeType of [-1, 0, 4]) {
      const update = { feature: 'metadata.version', maxVersionLevel: 20, allowDowngrade: false }
      const request = {
        timeoutMs: 5_000,
        featureUpdates: [{ ...update, upgradeType }],
        validateOnly: true,
      }
      responses[`type ${upgradeType}`] = await target.requestAtVersions(
        apis.updateFeatures,
        request,
        {
          versions: [1, 2],
        },
      )
    }
    return responses
  },

  'UpdateFeatures: unknown names and levels': async (target) => {
    const responses: Responses = {}
    const update = (feature: string, maxVersionLevel: number) => {
      return { feature, maxVersionLevel, allowDowngrade: false, upgradeType: 1 }
    }
    const unknown = update('no.such.feature', 1)
    const cases = {
      'an unknown feature': [unknown],
      'a known and an unknown feature': [update('metadata.version', 30), unknown],
      'an unsupported level': [update('metadata.version', 9_999)],
      'a negative level': [update('metadata.version', -1)],
    }
    for (const [label, featureUpdates] of Object.entries(cases)) {
      const request = { timeoutMs: 5_000, featureUpdates, validateOnly: true }
      responses[label] = await target.request(apis.updateFeatures, 2, request)
    }
    return responses
  },

  'RemoveRaftVoter, UnregisterBroker: unknown ids': async (target) => {
    const voter = { clusterId: null, voterId: 7, voterDirectoryId: unknownId }
    return {
      'no such voter': await target.request(apis.removeRaftVoter, 0, voter),
      'another directory': await target.request(apis.removeRaftVoter, 0, { ...voter, voterId: 1 }),
      'no such broker': await target.request(apis.unregisterBroker, 0, { brokerId: 7 }),
    }
  },
}
