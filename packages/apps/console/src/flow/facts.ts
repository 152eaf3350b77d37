/**
 * The input of the flow page, which draws topics with their readers and writers. *Facts* are what
 * the brokers and the services report to one user. A service may name topics that the user may not
 * describe, which graph.ts removes.
 */
import type { GroupListing } from '@naru/client'
import type { Measure } from '../api-types.ts'

export interface TopicFact {
  readonly name: string
  readonly state: string | undefined
  readonly rate: Measure
}

export interface GroupFact extends Pick<GroupListing, 'groupId' | 'type' | 'protocolType'> {
  readonly state: string
  /** By consumed topic. */
  readonly lags: ReadonlyMap<string, Measure>
  readonly deadLetterTopic?: string | undefined
}

/** A connector or a query. */
export interface ProcessorFact {
  readonly name: string
  readonly state: string
  readonly reads: readonly string[]
  readonly writes: readonly string[]
  readonly deadLetterTopic?: string | undefined
  /** The group in which it commits its offsets. */
  readonly groupId?: string | undefined
}

export interface ConnectorFact extends ProcessorFact {
  readonly type: 'source' | 'sink'
}

export interface ConnectFacts {
  readonly connectors: readonly ConnectorFact[]
  readonly storageTopics: readonly string[]
}

export interface MirrorFact {
  readonly name: string
  readonly state: string
  /** By local topic. */
  readonly lags: ReadonlyMap<string, Measure>
}

export interface Facts {
  /** The topics that the caller may describe. */
  readonly topics: readonly TopicFact[]
  readonly groups: readonly GroupFact[]
  readonly connect: ConnectFacts | undefined
  readonly queries: readonly ProcessorFact[]
  readonly mirrors: readonly MirrorFact[]
}
