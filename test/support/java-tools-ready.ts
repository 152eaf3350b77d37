/**
 * Global setup: downloads Kafka's tools once, because concurrent Maven runs corrupt their shared
 * local repository, and archives the classes that they load.
 */
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { classArchive, hasJavaTools, javaOptions } from './java-tools.ts'
import { run } from './run.ts'

export async function setup(): Promise<void> {
  if (!hasJavaTools() || existsSync(classArchive)) return
  // The tests work without the archive, and report a broken broker better than a setup can.
  await archiveClasses().catch((error) => console.warn(`Cannot archive Java classes: ${error}`))
}

async function archiveClasses(): Promise<void> {
  const { BrokerProcess } = await import('./broker-process.ts')
  await using broker = await BrokerProcess.start()
  const partial = `${classArchive}.${process.pid}`
  const program = [join(import.meta.dirname, 'LoadClasses.java'), broker.bootstrap]
  const args = [...javaOptions(), `-XX:ArchiveClassesAtExit=${partial}`, ...program]
  await run('java', args, { timeoutMs: 300_000 })
  renameSync(partial, classArchive)
}
