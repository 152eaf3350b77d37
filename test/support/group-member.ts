/** Consumer group members for each third-party client. Each records the offsets it consumed. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { Consumer, MessagesStreamModes, stringDeserializers } from '@platformatic/kafka'
import { Kafka, logLevel } from 'kafkajs'
import { eventually } from './eventually.ts'
import { isInstalled } from './installed.ts'
import { hasJavaTools, javaArguments } from './java-tools.ts'

export interface ReadRecord {
  readonly partition: number
  readonly offset: number
}

export interface GroupMember {
  readonly read: readonly ReadRecord[]
  /** Commits the consumed offsets and leaves the group. */
  leave(): Promise<void>
}

export interface Membership {
  readonly bootstrap: string
  readonly group: string
  readonly topic: string
}

export interface ClientFamily {
  readonly name: string
  readonly isAvailable: boolean
  join(membership: Membership): Promise<GroupMember>
}

/** In milliseconds. A rebalance waits for the next heartbeat, by default for up to 3 s. */
const heartbeatInterval = 500

export const kafkajs: ClientFamily = {
  name: 'kafkajs',
  isAvailable: true,
  async join({ bootstrap, group, topic }) {
    const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
    // By default kafkajs long-polls for 5 s, which slows rebalances.
    const timing = { heartbeatInterval, maxWaitTimeInMs: 100 }
    const consumer = kafka.consumer({ groupId: group, ...timing })
    const read: ReadRecord[] = []
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message }) => {
        read.push({ partition, offset: Number(message.offset) })
      },
    })
    return { read, leave: () => consumer.disconnect() }
  },
}

/** Uses the default classic protocol or the consumer protocol (KIP-848). */
export function platformatic(groupProtocol: 'classic' | 'consumer'): ClientFamily {
  return {
    name: `@platformatic/kafka, ${groupProtocol}`,
    isAvailable: true,
    async join({ bootstrap, group, topic }) {
      const consumer = new Consumer({
        ...(groupProtocol === 'classic' ? { groupProtocol, heartbeatInterval } : { groupProtocol }),
        maxWaitTime: 500,
        clientId: 'test',
        groupId: group,
        bootstrapBrokers: bootstrap.split(','),
        deserializers: stringDeserializers,
      })
      const stream = await consumer.consume({
        topics: [topic],
        mode: MessagesStreamModes.COMMITTED,
        fallbackMode: 'earliest',
        autocommit: 100,
      })
      const read: ReadRecord[] = []
      stream.on('data', ({ partition, offset }) => read.push({ partition, offset: Number(offset) }))
      return {
        read,
        leave: async () => {
          // `close` awaits a commit in flight, but then drops the offsets queued behind it.
          const isSent = () => stream.closed || stream.offsetsToCommit.size === 0 || undefined
          await eventually('platformatic sends its last commit', isSent)
          await stream.close()
          await consumer.close()
        },
      }
    },
  }
}

export const kcat: ClientFamily = {
  name: 'kcat',
  isAvailable: isInstalled('kcat'),
  join: async ({ bootstrap, group, topic }) => {
    const reset = ['-X', 'auto.offset.reset=earliest']
    return joinAsProcess('kcat', [
      '-b',
      bootstrap,
      ...reset,
      '-X',
      `heartbeat.interval.ms=${heartbeatInterval}`,
      // Without it, kcat exits once it has lost each of its connections, as in a rolling restart.
      '-E',
      '-q',
      '-u',
      '-f',
      '%p %o\\n',
      '-G',
      group,
      topic,
    ])
  },
}

/** Kafka's console consumer, with the classic protocol or the consumer protocol (KIP-848). */
export function consoleConsumer(protocol: 'classic' | 'consumer'): ClientFamily {
  return {
    name: `console-consumer, ${protocol}`,
    isAvailable: hasJavaTools(),
    join: async ({ bootstrap, group, topic }) => {
      const sourceArgs = ['--bootstrap-server', bootstrap, '--group', group, '--topic', topic]
      const formatArgs = ['partition', 'offset'].flatMap((field) => [
        '--formatter-property',
        `print.${field}=true`,
      ])
      const options = ['--from-beginning', '--command-property', `group.protocol=${protocol}`]
      if (protocol === 'classic')
        options.push('--command-property', `heartbeat.interval.ms=${heartbeatInterval}`)
      const args = [...sourceArgs, ...options, ...formatArgs]
      return joinAsProcess('java', javaArguments('console-consumer', args))
    },
  }
}

/** The program must start each line with a partition and an offset, and leave on SIGTERM. */
function joinAsProcess(program: string, args: readonly string[]): GroupMember {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'ignore'] })
  const read: ReadRecord[] = []
  createInterface({ input: child.stdout }).on('line', (line) => {
    const [partition, offset] = line.match(/\d+/g) ?? []
    read.push({ partition: Number(partition), offset: Number(offset) })
  })
  return {
    read,
    leave: async () => {
      if (child.exitCode !== null || child.signalCode !== null) return
      const exited = once(child, 'close')
      child.kill('SIGTERM')
      await exited
    },
  }
}
