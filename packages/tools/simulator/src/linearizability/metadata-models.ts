/** Sequential models of client-visible cluster metadata, for {@link checkLinearizable}. */
import type { Model } from './linearizability.ts'

/** Operations on one topic name. Configs are deleted with the topic, so they share its model. */
export type TopicInput =
  | { readonly type: 'create'; readonly name: string; readonly partitions: number }
  | { readonly type: 'delete'; readonly name: string }
  | { readonly type: 'describe'; readonly name: string }
  /** `count` is the new total. */
  | { readonly type: 'addPartitions'; readonly name: string; readonly count: number }
  | {
      readonly type: 'setConfig'
      readonly name: string
      readonly key: string
      readonly value: string
    }
  /** Appends an item to a list config, unless already present. */
  | {
      readonly type: 'appendConfig'
      readonly name: string
      readonly key: string
      readonly value: string
    }
  | { readonly type: 'readConfig'; readonly name: string; readonly key: string }

/** Errors are outputs too, since they reveal the state. */
export type TopicOutput =
  | { readonly type: 'created' | 'topic'; readonly id: string; readonly partitions: number }
  | { readonly type: 'done' | 'alreadyExists' | 'unknownTopic' | 'invalidPartitions' }
  | { readonly type: 'config'; readonly value: string | undefined }

interface Topic {
  /** Undefined if the creation's outcome is unknown and the topic has not been described since. */
  readonly id: string | undefined
  readonly partitions: number
  readonly configs: Readonly<Record<string, string>>
}

export interface TopicState {
  readonly topic: Topic | undefined
  /** Ids of deleted topics with this name, which must never be reused. */
  readonly deletedIds: readonly string[]
}

export const topicModel: Model<TopicState, TopicInput, TopicOutput> = {
  initial: { topic: undefined, deletedIds: [] },
  step(state, input, output) {
    const { topic } = state
    if (topic !== undefined) return stepTopic({ state, topic }, input, output)
    if (input.type === 'create') return stepCreate(state, input.partitions, output)
    return outputMatches(output, 'unknownTopic') ? state : undefined
  },
  keyOf: ({ topic, deletedIds }) =>
    topic === undefined
      ? `-${deletedIds.join()}`
      : `${topic.id ?? '?'}/${topic.partitions}/${JSON.stringify(Object.entries(topic.configs).sort())}-${deletedIds.join()}`,
  isRead: ({ type }) => type === 'describe' || type === 'readConfig',
}

function stepCreate(
  { deletedIds }: TopicState,
  partitions: number,
  output: TopicOutput | undefined,
): TopicState | undefined {
  if (output === undefined) return { topic: { id: undefined, partitions, configs: {} }, deletedIds }
  if (output.type !== 'created' || output.partitions !== partitions) return undefined
  if (deletedIds.includes(output.id)) return undefined
  return { topic: { id: output.id, partitions, configs: {} }, deletedIds }
}

function stepTopic(
  { state, topic }: { state: TopicState; topic: Topic },
  input: TopicInput,
  output: TopicOutput | undefined,
): TopicState | undefined {
  const { deletedIds } = state
  const done = outputMatches(output, 'done')
  switch (input.type) {
    case 'create':
      return outputMatches(output, 'alreadyExists') ? state : undefined
    case 'describe':
      return stepDescribe(state, topic, output)
    case 'delete': {
      if (!done) return undefined
      return {
        topic: undefined,
        deletedIds: topic.id === undefined ? deletedIds : [...deletedIds, topic.id].sort(),
      }
    }
    case 'addPartitions': {
      if (input.count <= topic.partitions)
        return outputMatches(output, 'invalidPartitions') ? state : undefined
      return done ? { topic: { ...topic, partitions: input.count }, deletedIds } : undefined
    }
    case 'setConfig':
    case 'appendConfig': {
      const before = input.type === 'appendConfig' ? topic.configs[input.key] : undefined
      const configs = { ...topic.configs, [input.key]: appended(before, input.value) }
      return done ? { topic: { ...topic, configs }, deletedIds } : undefined
    }
    case 'readConfig': {
      if (output === undefined) return state
      const matches = output.type === 'config' && output.value === topic.configs[input.key]
      return matches ? state : undefined
    }
  }
}

/** After an indeterminate creation, the first describe determines the topic id. */
function stepDescribe(
  state: TopicState,
  topic: Topic,
  output: TopicOutput | undefined,
): TopicState | undefined {
  if (output === undefined) return state
  if (output.type !== 'topic' || output.partitions !== topic.partitions) return undefined
  if (topic.id === output.id) return state
  if (topic.id !== undefined || state.deletedIds.includes(output.id)) return undefined
  return { ...state, topic: { ...topic, id: output.id } }
}

function appended(list: string | undefined, item: string): string {
  if (list === undefined || list === '') return item
  return list.split(',').includes(item) ? list : `${list},${item}`
}

/** An unknown output matches any type. */
function outputMatches(output: TopicOutput | undefined, type: TopicOutput['type']): boolean {
  return output === undefined || output.type === type
}

export interface ProducerIdBlock {
  readonly first: number
  readonly length: number
}

/** Producer id blocks are allocated in increasing order; lost responses leave gaps. */
export const producerIdModel: Model<number, 'allocate', ProducerIdBlock> = {
  initial: 0,
  step(next, _, block) {
    if (block === undefined) return next
    return block.length > 0 && block.first >= next ? block.first + block.length : undefined
  },
  keyOf: String,
  // An indeterminate allocation can only leave a gap, which is always legal.
  isRead: () => true,
}

export type RegisterInput =
  | { readonly type: 'read' }
  | { readonly type: 'write'; readonly value: number }
  | { readonly type: 'compareAndSet'; readonly from: number; readonly to: number }

/** The value read, or whether it was set. */
export type RegisterOutput = number | boolean

export const registerModel: Model<number, RegisterInput, RegisterOutput> = {
  initial: 0,
  step(value, input, output) {
    switch (input.type) {
      case 'read':
        return output === undefined || output === value ? value : undefined
      case 'write':
        return output === undefined || output === true ? input.value : undefined
      case 'compareAndSet': {
        const isSet = value === input.from
        if (output !== undefined && output !== isSet) return undefined
        return isSet ? input.to : value
      }
    }
  },
  keyOf: String,
  isRead: ({ type }) => type === 'read',
}
