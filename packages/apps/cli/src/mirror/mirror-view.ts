import { escapeText, formatAge, type View } from '@naru/cli-kit'
import type { GroupReset, GroupStatus, MirrorStatus, TopicStatus } from '@naru/mirror'

export const mirrorView: View<MirrorStatus> = {
  kind: 'MirrorList',
  name: ({ name }) => name,
  fields: [
    { name: 'name', type: 'string', value: ({ name }) => name },
    { name: 'mode', type: 'string', value: ({ mode }) => mode },
    { name: 'source', type: 'string', value: ({ source }) => source },
    { name: 'patterns', type: 'string[]', value: ({ patterns }) => patterns },
  ],
}

export type TopicRow = TopicStatus & { readonly mirror: string }

export const topicView: View<TopicRow> = {
  kind: 'MirrorTopicList',
  name: ({ targetTopic }) => targetTopic,
  fields: [
    { name: 'mirror', type: 'string', value: ({ mirror }) => mirror },
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'target', type: 'string', value: ({ targetTopic }) => targetTopic },
    { name: 'state', type: 'string', value: ({ state }) => state },
    { name: 'lag', type: 'int64', value: ({ lag }) => (lag === null ? null : BigInt(lag)) },
    { name: 'error', type: 'string', in: 'json', value: ({ error }) => error },
    { name: 'partitions', type: 'object[]', in: 'json', value: ({ partitions }) => partitions },
  ],
}

export const groupView: View<GroupStatus & { readonly mirror: string }> = {
  kind: 'MirrorGroupList',
  name: ({ group }) => group,
  fields: [
    { name: 'mirror', type: 'string', value: ({ mirror }) => mirror },
    { name: 'group', type: 'string', value: ({ group }) => group },
    { name: 'type', type: 'string', value: ({ type }) => type },
    { name: 'sourceMembers', type: 'int32', value: ({ sourceMembers }) => sourceMembers },
    { name: 'targetMembers', type: 'int32', value: ({ targetMembers }) => targetMembers },
    {
      name: 'offsetsFrom',
      type: 'string',
      value: (row) => formatAge(row.offsetAgeMs ?? undefined),
    },
  ],
}

export function resetLine(reset: GroupReset, dryRun: boolean): string {
  const { group, topic, partition, before, after } = reset
  const subject = `group ${escapeText(group)} in ${topic}:${partition}`
  if (after === null)
    return `  ${dryRun ? 'would delete' : 'deleted'} offset ${before} of ${subject}\n`
  return `  ${dryRun ? 'would move' : 'moved'} ${subject} from offset ${before} back to ${after}\n`
}
