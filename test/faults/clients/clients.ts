/** Other people's clients, as many as this machine has, all on one topic. None of them is ours. */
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
import { plainClient } from './kafkajs-writer.ts'
import { KcatReader, type Topic } from './kcat-reader.ts'
import { hasLibrdkafka, LibrdkafkaConsumer } from './librdkafka-consumer.ts'

/** Of a writer that has one answer for many records, and of one that has one for each. */
const recordsPerSecond = { kafkajs: 750, java: 300 }

export interface Clients extends AsyncDisposable {
  /** Of all groups. */
  readonly members: readonly GroupMember[]
  /** Undefined on a machine without Python. */
  readonly librdkafka: LibrdkafkaConsumer | undefined
  /** Resolves when it is known what became of everything. */
  finishWriting(): Promise<unknown>
}

/** Somebody has to read what kafkajs writes, which reads in groups only. Fetches Java's libraries the first time. */
export function hasReader(): boolean {
  return hasJavaTools() || isInstalled('kcat')
}

export async function startClients(
  topic: Topic,
  groups: readonly Group[],
  history: RecordedHistory,
): Promise<Clients> {
  const librdkafka = (await hasLibrdkafka()) ? new LibrdkafkaConsumer(topic) : undefined
  const place = [topic.bootstrap, topic.name]
  /** A program that prints lines of a history. */
  const start = (program: string, ...args: string[]) => {
    const started = new ClientProcess(program, args, (line) =>
      history.add(JSON.parse(line) as HistoryLine),
    )
    void started.exited.then(() => {
      history.add({ kind: 'note', atMs: Date.now(), text: `${args}: ${started.errors}` })
    })
    return started
  }
  const writer = (client: string, rate: number, ...program: Program) => {
    history.expectWriter(client)
    return start(...program, ...place, client, String(rate))
  }
  const kafkajs = (name: string): Program => [process.execPath, source(name)]
  const writeWithKafkajs = (client: string) =>
    writer(client, recordsPerSecond.kafkajs, ...kafkajs('kafkajs-writer.ts'))
  const writers = [writeWithKafkajs('kafkajs'), writeWithKafkajs(plainClient)]
  const readers: { kill(): Promise<void> }[] = librdkafka === undefined ? [] : [librdkafka]
  if (isInstalled('kcat')) readers.push(new KcatReader('kcat', topic, history))
  const classes = hasJavaTools() ? await compileJava() : ''
  const java = (name: string): Program => ['java', ...javaOptions([classes]), name]
  if (classes !== '') {
    writers.push(writer('java', recordsPerSecond.java, ...java('IdempotentWriter')))
    history.expectReader('java-reader')
    readers.push(start(...java('AssignedReader'), ...place, 'java-reader'))
  }
  const members = groups.flatMap((group) => {
    const { name, size, sessionMs, protocol } = group
    history.expectGroup(name)
    const program = protocol === 'kafkajs' ? kafkajs('kafkajs-member.ts') : java('GroupMember')
    const join = (client: string) =>
      start(...program, ...place, client, name, String(sessionMs), protocol)
    const places = Array.from({ length: size }, (_, index) => index + 1)
    return places.map((place) => new GroupMember(group, place, history, join))
  })
  return {
    members,
    librdkafka,
    finishWriting: () => Promise.all(writers.map((each) => each.finish())),
    [Symbol.asyncDispose]: async () => {
      await Promise.all([...writers, ...readers, ...members].map((each) => each.kill()))
    },
  }
}

type Program = [program: string, ...args: string[]]

/** All at once, since each JVM alone would take seconds for it. */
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
