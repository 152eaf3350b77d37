import { DecodeError } from '@naru/base'
import { consumerSubscription } from '@naru/protocol'
import type { ClassicGroup } from './classic-group.ts'
import { memberMetadata } from './classic-member.ts'

const noTopics: ReadonlySet<string> = new Set()

/**
 * Decodes the subscribed topics from the members' metadata. Undefined if they cannot be determined.
 */
export function subscribedTopics(group: ClassicGroup): ReadonlySet<string> | undefined {
  if (group.members.size === 0) return noTopics
  if (group.protocolType !== 'consumer' || group.protocolName === null) return undefined
  const topics = new Set<string>()
  try {
    for (const member of group.members.values()) {
      const subscription = consumerSubscription.decode(memberMetadata(member, group.protocolName))
      for (const topic of subscription.topics) topics.add(topic)
    }
    return topics
  } catch (error) {
    // Member metadata is client-defined and need not be a valid subscription.
    if (error instanceof DecodeError) return undefined
    throw error
  }
}
