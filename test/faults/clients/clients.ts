/** Runs every available third-party client against one topic. */
import { join } from 'node:path'
import { isInstalled } from '../../support/installed.ts'
import { hasJavaTools, javaOptions, libraries } from '../../support/java-tools.ts'
import { run } from '../../support/run.ts'
import { root } from '../../support/sources.ts'
import type { HistoryLine } from '../checker/history.ts'
import type { RecordedHistory } from '../recorded-history.ts'
import { ClientProcess } from './client-process.ts'
import { GroupMember } from './group-member.ts'
import type { Group } from './groups.ts'
import { nonIdempotentClient } from './kafkajs-writer.ts'
import { KcatReader, type Topic } from './kcat-reader.ts'
import { hasLibrdkafka, LibrdkafkaConsumer } from './librdkafka-consumer.ts'

/** kafkajs reports one result per batch and Java one per record, hence the lower rate. */
const recordsPerSecond = { kafkajs: 750, java: 300 }

export interface Clients extends AsyncDisposable {
  /** The members of all groups. */
  readonly members: readonly GroupMember[]
  /** Undefined on a machine without Python. */
  readonly librdkafka: LibrdkafkaConsumer | undefined
  /** Stops the producers and resolves once every send has a result. */
  stopProducers(): Promise<unknown>
}

/**
 * Whether a standalone consumer is available; kafkajs only consumes in groups. Downloads the Java
 * libraries on first use.
 */
export function hasStandaloneConsumer(): boolean {
  return hasJavaTools() || isInstalled('kcat')
}

export async function startClients(
  topic: Topic,
  groups: readonly Group[],
  history: RecordedHistory,
): Promise<Clients> {
  const librdkafka = (await hasLibrdkafka()) ? new LibrdkafkaConsumer(topic) : undefined
  const topicArgs = [topic.bootstrap, topic.name]
  /** Starts a program that prints history lines. */
  const start = (program: string, ...args: string[]) => {
    const child = new ClientProcess(program, args, (line) =>
      history.add(JSON.parse(line) as HistoryLine),
    )
    void child.exited.then(() => {
      history.add({ kind: 'note', atMs: Date.now(), text: `${args}: ${child.stderr}` })
    })
    return child
  }
  const startProducer = (client: string, rate: number, ...program: Program) => {
    history.expectProducer(client)
    return start(...program, ...topicArgs, client, String(rate))
  }
  const kafkajs = (name: string): Program => [process.execPath, source(name)]
  const startKafkajsProducer = (client: string) =>
    startProducer(client, recordsPerSecond.kafkajs, ...kafkajs('kafkajs-writer.ts'))
  const producers = [startKafkajsProducer('kafkajs'), startKafkajsProducer(nonIdempotentClient)]
  const consumers: { kill(): Promise<void> }[] = librdkafka === undefined ? [] : [librdkafka]
  if (isInstalled('kcat')) consumers.push(new KcatReader('kcat', topic, history))
  const classes = hasJavaTools() ? await compileJava() : ''
  const java = (name: string): Program => ['java', ...javaOptions([classes]), name]
  if (classes !== '') {
    producers.push(startProducer('java', recordsPerSecond.java, ...java('IdempotentWriter')))
    history.expectConsumer('java-reader')
    consumers.push(start(...java('AssignedReader'), ...topicArgs, 'java-reader'))
  }
  const members = groups.flatMap((group) => {
    const { name, size, sessionTimeoutMs, protocol } = group
    history.expectGroup(name)
    const program = protocol === 'kafkajs' ? kafkajs('kafkajs-member.ts') : java('GroupMember')
    const join = (client: string) =>
      start(...program, ...topicArgs, client, name, String(sessionTimeoutMs), protocol)
    const slots = Array.from({ length: size }, (_, index) => index + 1)
    return slots.map((slot) => new GroupMember(group, slot, history, join))
  })
  return {
    members,
    librdkafka,
    stopProducers: () => Promise.all(producers.map((client) => client.finish())),
    [Symbol.asyncDispose]: async () => {
      await Promise.all([...producers, ...consumers, ...members].map((client) => client.kill()))
    },
  }
}

type Program = [program: string, ...args: string[]]

/** Compiles all sources up front; launching each JVM from source would take seconds. */
async function compileJava(): Promise<string> {
  const classes = join(libraries, 'faults')
  const names = ['AssignedReader', 'IdempotentWriter', 'GroupMember']
  const sources = names.map((name) => source(`java/${name}.java`))
  await run('javac', ['-cp', `${libraries}/*`, '-d', classes, ...sources], { timeoutMs: 300_000 })
  return classes
}

function source(name: string): string {
  return join(root, 'test/faults/clients', name)
}
