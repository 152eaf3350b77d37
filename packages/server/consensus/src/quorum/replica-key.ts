/** Builds and parses replica keys of the form `NODE/DIRECTORY`. */
import type { VoterKey } from '@naru/model'
import type { ReplicaKey } from '@naru/raft'

export function replicaKey({ nodeId, directoryId }: VoterKey): ReplicaKey {
  return `${nodeId}/${directoryId}`
}

export function nodeOf(key: ReplicaKey): number {
  return Number(key.slice(0, key.indexOf('/')))
}

export function directoryIdOf(key: ReplicaKey): string {
  return key.slice(key.indexOf('/') + 1)
}

export function voterKeyOf(key: ReplicaKey): VoterKey {
  return { nodeId: nodeOf(key), directoryId: directoryIdOf(key) }
}
