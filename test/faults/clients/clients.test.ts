import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { hasJavaTools } from '../../support/java-tools.ts'
import { ClientProcess } from './client-process.ts'
import { javaCommand } from './clients.ts'

it.skipIf(!hasJavaTools())(
  'a Java group member whose poll thread fails exits and leaves the cause in its log',
  async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-client-'))
    const logFile = join(directory.path, 'client.log')
    const program = javaCommand(join(import.meta.dirname, 'java/GroupMember.java'))
    // Subscribing to an empty topic name throws an exception that is not a KafkaException.
    const args = ['127.0.0.1:1', '', 'member', 'group', '3000', 'consumer']
    const member = new ClientProcess([...program, ...args], logFile, () => {})
    onTestFinished(() => member.kill())
    await member.exited
    expect(readFileSync(logFile, 'utf8')).toMatch(/IllegalArgumentException.*exited with 1\n$/s)
  },
  120_000,
)
