/** Runs Apache Kafka's command-line tools, downloaded from Maven Central. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isInstalled } from './installed.ts'
import { run } from './run.ts'
import { root } from './sources.ts'

export const tools = {
  acls: 'org.apache.kafka.tools.AclCommand',
  'broker-api-versions': 'org.apache.kafka.tools.BrokerApiVersionsCommand',
  cluster: 'org.apache.kafka.tools.ClusterTool',
  configs: 'org.apache.kafka.tools.ConfigCommand',
  'console-consumer': 'org.apache.kafka.tools.consumer.ConsoleConsumer',
  'console-producer': 'org.apache.kafka.tools.ConsoleProducer',
  'console-share-consumer': 'org.apache.kafka.tools.consumer.ConsoleShareConsumer',
  'consumer-groups': 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
  'delete-records': 'org.apache.kafka.tools.DeleteRecordsCommand',
  'dump-log': 'org.apache.kafka.tools.DumpLogSegments',
  features: 'org.apache.kafka.tools.FeatureCommand',
  'get-offsets': 'org.apache.kafka.tools.GetOffsetShell',
  groups: 'org.apache.kafka.tools.GroupsCommand',
  'leader-election': 'org.apache.kafka.tools.LeaderElectionCommand',
  'log-dirs': 'org.apache.kafka.tools.LogDirsCommand',
  'metadata-quorum': 'org.apache.kafka.tools.MetadataQuorumCommand',
  'producer-perf': 'org.apache.kafka.tools.ProducerPerformance',
  reassign: 'org.apache.kafka.tools.reassign.ReassignPartitionsCommand',
  'share-groups': 'org.apache.kafka.tools.consumer.group.ShareGroupCommand',
  'streams-application-reset': 'org.apache.kafka.tools.StreamsResetter',
  topics: 'org.apache.kafka.tools.TopicCommand',
  transactions: 'org.apache.kafka.tools.TransactionsCommand',
  'verifiable-producer': 'org.apache.kafka.tools.VerifiableProducer',
} as const

/** Saves CPU time in a short-lived JVM, whose optimized code would never repay its compilation. */
export const quickJvm = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-XX:-UsePerfData']

/** `quickJvm` for the JDK's own programs, such as javac. */
export const quickJdkTool = quickJvm.map((option) => `-J${option}`)

export const libraries = join(root, 'node_modules', '.cache', 'kafka-tools')

/** The parsed and verified classes of a client. They save a third of the CPU time of a tool. */
export const classArchive = join(libraries, 'clients.jsa')

export const flinkLibraries = join(root, 'node_modules', '.cache', 'flink')

/** Whether the tools can run. Downloads them on first use. */
export function hasJavaTools(): boolean {
  if (!isInstalled('java') || !isInstalled('mvn')) return false
  downloadDependencies('test/compatibility/java/pom.xml', libraries)
  return true
}

/** Copies the dependencies of a Maven project to `directory`, unless they are there. */
export function downloadDependencies(project: string, directory: string): void {
  const marker = join(directory, '.complete')
  const pom = join(root, project)
  const manifest = readFileSync(pom, 'utf8')
  if (existsSync(marker) && readFileSync(marker, 'utf8') === manifest) return
  rmSync(directory, { recursive: true, force: true })
  const goal = 'dependency:copy-dependencies'
  execFileSync('mvn', ['-q', '-B', '-f', pom, goal, `-DoutputDirectory=${directory}`], {
    stdio: 'inherit',
  })
  writeFileSync(marker, manifest)
}

export type Tool = keyof typeof tools

export function javaTool(
  name: Tool,
  args: readonly string[],
  options: { input?: string; timeoutMs?: number } = {},
): Promise<string> {
  return run('java', javaArguments(name, args), options)
}

/** JVM options with Kafka's libraries and the `classes` directories on the classpath. */
export function javaOptions(classes: readonly string[] = []): string[] {
  const path = [`${libraries}/*`, ...classes].join(':')
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
  // A JVM ignores the archive of another version, about which it would warn on stdout.
  const archive = [`-XX:SharedArchiveFile=${classArchive}`, '-Xlog:cds*=off']
  return ['-Xmx256M', ...quickJvm, ...(existsSync(classArchive) ? archive : []), '-cp', path, quiet]
}

/** The `java` arguments that run a tool. */
export function javaArguments(name: Tool, args: readonly string[]): string[] {
  return [...javaOptions(), tools[name], ...args]
}
