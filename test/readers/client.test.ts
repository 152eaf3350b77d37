// The table of situations for the TypeScript clients and the CLI.
import {
  connect,
  type Gap,
  GapError,
  type GroupConsumerOptions,
  type ProcessOptions,
} from '@naru/client'
import { Kafka } from '@naru/kafkajs'
import { eventually } from '../support/eventually.ts'
import { startNaru } from '../support/naru.ts'
import { gapsIn } from './gap-messages.ts'
import type { Environment, ReaderKind } from './reader.ts'
import { describeReaders } from './situations.ts'

const idOf = (value: unknown): string => JSON.parse(String(value)).id

/** Waits until a group has a member, and a position in `topic` if that exists. */
async function joined({ client: { admin } }: Environment, groupId: string, topic: string) {
  await eventually(`group ${groupId} has started`, async () => {
    if (await admin.findTopic(topic)) return (await admin.groups.offsets(groupId))[0]
    return (await admin.groups.list()).find((group) => group.groupId === groupId)
  })
}

function group(
  name: string,
  consumerOptions: Partial<GroupConsumerOptions> = {},
  options: ProcessOptions = {},
): ReaderKind {
  return {
    name,
    start: options.autoOffsetReset === 'latest' ? 'latest' : 'earliest',
    atGap: 'continues',
    missingTopic: 'waits',
    hasPatterns: true,
    async open(environment, { name: groupId, topic, pattern }) {
      const ids: string[] = []
      const errors: unknown[] = []
      const client = await connect(environment.bootstrap, {
        onError: (error) => errors.push(error),
      })
      const running = client.consumer({ groupId, ...consumerOptions }).process(
        pattern === undefined ? topic : new RegExp(pattern),
        async ({ value, commit }) => {
          if (consumerOptions.commit === 'manual') await commit()
          ids.push(idOf(value))
        },
        options,
      )
      await joined(environment, groupId, topic)
      return {
        ids: () => ids,
        gaps: () => errors.filter((error) => error instanceof GapError),
        [Symbol.asyncDispose]: () => client.close().then(() => running),
      }
    },
  }
}

const kafkajs: ReaderKind = {
  name: '@naru/kafkajs',
  start: 'latest',
  atGap: 'continues',
  missingTopic: 'rejects',
  hasPatterns: true,
  async open({ bootstrap }, { name: groupId, topic, pattern }) {
    const ids: string[] = []
    const gaps: Gap[] = []
    const kafka = new Kafka({
      brokers: [bootstrap],
      logCreator:
        () =>
        ({ log }) => {
          const { topic, partition, kind, offset, nextOffset } = log
          if (kind === undefined) return
          gaps.push({
            topic,
            partition,
            kind,
            offset: BigInt(offset),
            nextOffset: BigInt(nextOffset),
          })
        },
    })
    // By default, it would create the topic that a situation leaves out.
    const consumer = kafka.consumer({ groupId, allowAutoTopicCreation: false })
    await using stack = new AsyncDisposableStack()
    stack.defer(() => consumer.disconnect())
    await consumer.subscribe({ topic: pattern === undefined ? topic : new RegExp(pattern) })
    await consumer.run({ eachMessage: async ({ message }) => void ids.push(idOf(message.value)) })
    return Object.assign(stack.move(), { ids: () => ids, gaps: () => gaps })
  },
}

const cli: ReaderKind = {
  name: 'naru consume --group',
  start: 'earliest',
  atGap: 'continues',
  missingTopic: 'rejects',
  hasPatterns: false,
  async open(environment, { name, topic }) {
    const args = ['consume', topic, '-g', name, '-f', '%v\\n', '-b', environment.bootstrap]
    const { child, output, exited } = startNaru(args, { timeoutMs: 300_000 })
    if (!(await environment.client.admin.findTopic(topic))) throw new Error((await exited).stderr)
    return {
      ids: () => output.stdout.split('\n').slice(0, -1).map(idOf),
      gaps: () => gapsIn(output.stderr, topic),
      async [Symbol.asyncDispose]() {
        child.kill('SIGINT')
        await exited
      },
    }
  },
}

describeReaders([
  group('a group'),
  group(
    'a manual KIP-848 group at latest',
    { protocol: 'consumer', commit: 'manual', topicRefreshIntervalMs: 1_000 },
    { autoOffsetReset: 'latest' },
  ),
  kafkajs,
  cli,
])
