/** Runs every available third-party client against one topic. */
import { join } from 'node:path'
import { isInstalled } from '../../support/installed.ts'
import { hasJavaTools, javaOptions, libraries, quickJdkTool } from '../../support/java-tools.ts'
import { hasPythonClients } from '../../support/python-clients.ts'
import { run } from '../../support/run.ts'
import { root } from '../../support/sources.ts'
import type { OperationLine } from '../checker/operation-log.ts'
import type { OperationRecorder } from '../operation-recorder.ts'
import { ClientProcess, type Command } from './client-process.ts'
import { GroupMember } from './group-member.ts'
import type { Group } from './groups.ts'
import { nonIdempotentClient } from './kafkajs-writer.ts'
import { KcatReader, type Topic } from './kcat-reader.ts'
import { LibrdkafkaConsumer } from './librdkafka-consumer.ts'

/** The records per second of each producer. */
export type Rates = Readonly<Record<'kafkajs' | 'java', number>>

/** kafkajs reports one result per batch and Java one per record, hence the lower rate. */
const defaultRates: Rates = { kafkajs: 750, java: 300 }
const javaClients = ['AssignedReader', 'IdempotentWriter', 'GroupMember']
/** The Java producer fails over from a stalled leader after 3 s instead of the default 30 s. */
const javaProducerConfigs = [
  'request.timeout.ms=3000',
  'max.block.ms=300000',
  'delivery.timeout.ms=300000',
]

/** Warnings, plus the consumer's membership, coordinator and position changes. */
const javaLogOptions = [
  'log.org.apache.kafka=warn',
  'log.org.apache.kafka.clients.consumer.internals=info',
  'showShortLogName=true',
  'showDateTime=true',
  "dateTimeFormat=yyyy-MM-dd'T'HH:mm:ss.SSSXXX",
].map((option) => `-Dorg.slf4j.simpleLogger.${option}`)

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

/** Each client's stderr goes to `client-NAME.log` in `directory`. */
export async function startClients(
  topic: Topic,
  groups: readonly Group[],
  recorder: OperationRecorder,
  { directory, rates = defaultRates }: { directory: string; rates?: Rates | undefined },
): Promise<Clients> {
  const logFile = (client: string) => join(directory, `client-${client}.log`)
  const librdkafka = (await hasPythonClients())
    ? new LibrdkafkaConsumer(topic, logFile('librdkafka'))
    : undefined
  /** Starts a program that prints operation lines. */
  const start = (program: Command, client: string, ...args: string[]) => {
    const command: Command = [...program, topic.bootstrap, topic.name, client, ...args]
    return new ClientProcess(command, logFile(client), (line) =>
      recorder.add(JSON.parse(line) as OperationLine),
    )
  }
  const startProducer = (client: string, rate: number, program: Command, ...args: string[]) => {
    recorder.expectProducer(client)
    return start(program, client, String(rate), ...args)
  }
  const kafkajs = (name: string): Command => [process.execPath, source(name)]
  const startKafkajsProducer = (client: string) =>
    startProducer(client, rates.kafkajs, kafkajs('kafkajs-writer.ts'))
  const producers = [startKafkajsProducer('kafkajs'), startKafkajsProducer(nonIdempotentClient)]
  const consumers: { kill(): Promise<void> }[] = librdkafka === undefined ? [] : [librdkafka]
  if (isInstalled('kcat')) consumers.push(new KcatReader('kcat', topic, recorder, logFile('kcat')))
  const classes = hasJavaTools() ? await compileJava(javaClients) : ''
  const java = (name: string): Command => javaCommand(name, [classes])
  if (classes !== '') {
    const writer = java('IdempotentWriter')
    producers.push(startProducer('java', rates.java, writer, '0', ...javaProducerConfigs))
    recorder.expectConsumer('java-reader')
    consumers.push(start(java('AssignedReader'), 'java-reader'))
  }
  const members = groups.flatMap((group) => {
    const { name, size, sessionTimeoutMs, protocol } = group
    recorder.expectGroup(name)
    const program = protocol === 'kafkajs' ? kafkajs('kafkajs-member.ts') : java('GroupMember')
    const join = (client: string) =>
      start(program, client, name, String(sessionTimeoutMs), protocol)
    const slots = Array.from({ length: size }, (_, index) => index + 1)
    return slots.map((slot) => new GroupMember(group, slot, recorder, join))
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

/** Runs a class from the `classes` directories, or a source file. */
export function javaCommand(main: string, classes: readonly string[] = []): Command {
  return ['java', ...javaOptions(classes), ...javaLogOptions, main]
}

/** Compiles the sources up front; launching each JVM from source would take seconds. */
export async function compileJava(
  names: readonly string[],
  classes = join(libraries, 'faults'),
): Promise<string> {
  const sources = names.map((name) => source(`java/${name}.java`))
  const options = [...quickJdkTool, '-cp', `${libraries}/*`, '-d', classes]
  await run('javac', [...options, ...sources], { timeoutMs: 300_000 })
  return classes
}

function source(name: string): string {
  return join(root, 'test/faults/clients', name)
}
