import { appendFileSync, copyFileSync, mkdirSync, mkdtempDisposableSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { leasePorts } from '@naru/launcher'
import { expect, it } from 'vitest'
import { isInstalled } from '../support/installed.ts'
import { hasJavaTools, javaTool } from '../support/java-tools.ts'
import { naru, startNaru } from '../support/naru.ts'
import { run } from '../support/run.ts'

const timeoutMs = 200_000

it('naru dev --secure prints settings that work, and naru user manages users', async () => {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'naru-secure-'))
  await using ports = await leasePorts(1)
  const { path: directory } = temporary
  const flags = ['--directory', directory, '--port', String(ports.basePort), '--with', 'registry']
  const dev = startNaru(['dev', '--no-console', '--secure', '-n', '1', '--no-json', ...flags], {
    timeoutMs,
  })
  await using _ = {
    async [Symbol.asyncDispose]() {
      dev.child.kill('SIGINT')
      await dev.exited
    },
  }
  await dev.until('Press Ctrl-C to stop')
  const printed = (prefix: string) => new RegExp(`${prefix}(.*)`).exec(dev.output.stdout)?.[1] ?? ''
  const bootstrap = `localhost:${ports.basePort}`
  const adminFile = printed(`export NARU_BOOTSTRAP=${bootstrap} NARU_COMMAND_CONFIG=`)
  expect(statSync(adminFile).mode & 0o077).toBe(0)

  const env = { NARU_COMMAND_CONFIG: adminFile, NARU_BOOTSTRAP: bootstrap }
  const admin = (args: string, input = '') => naru(args.split(' '), { env, input })
  expect(await admin('topic create orders')).toMatchObject({ code: 0 })
  expect(await admin('events')).toMatchObject({ code: 0 })
  expect(
    await admin(`schema list --registry ${printed('registry +').split(' ')[0]}`),
  ).toMatchObject({ code: 0 })
  // Only a lookup in the registry, with credentials, shows that this id is invalid.
  await admin('topic create checked -c confluent.value.schema.validation=true')
  expect((await admin('produce checked', '\0\0\0\0\x07\n')).stderr).toContain(
    'subject checked-value',
  )
  if (isInstalled('kcat'))
    expect(await run('kcat', printed('kcat (?=-F)').split(' '))).toContain('orders')
  if (hasJavaTools()) {
    expect(await javaTool('topics', printed('kafka-topics.sh ').split(' '))).toContain('orders')
  }

  mkdirSync(join(directory, 'naru'))
  const profile = join(directory, 'naru', 'alice.properties')
  copyFileSync(adminFile, profile)
  appendFileSync(profile, `bootstrap.servers=${bootstrap}\nsasl.username=alice\nsasl.password=pw\n`)
  const alice = () =>
    naru(['user', 'list', '--profile', 'alice'], { env: { XDG_CONFIG_HOME: directory } })
  expect(await admin('user create alice --password-stdin', 'pw\n')).toMatchObject({ code: 0 })
  expect((await alice()).stderr).toContain('CLUSTER_AUTHORIZATION_FAILED')
  expect((await admin('user passwd alice')).stdout).toMatch(/password [\w-]{24}\n/)
  expect((await alice()).stderr).toContain('NARU-SEC-001')
  expect(await admin('user delete alice --yes')).toMatchObject({ code: 0 })
  expect((await admin('user list')).stdout).toMatch(/^(?!.*alice).*admin/s)
}, 240_000)
