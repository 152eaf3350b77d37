// `--if-exists`, `--if-not-exists` and several names, for every command that declares them.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type CommandUnknownOpts, loadAllCommands } from '@naru/cli-kit/program'
import { launchTemporaryCluster, type TemporaryCluster } from '@naru/launcher'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { sections } from '../../packages/apps/cli/src/program.ts'
import { useCommandHost } from '../support/command-host/index.ts'
import { executable, naru } from '../support/naru.ts'

const hostedNaru = useCommandHost()

const commands = await loadAllCommands(Object.values(sections))
const commandsWith = (flag: string) =>
  commands.filter(([, { options }]) => options.some(({ long }) => long === flag))

let cluster: TemporaryCluster
let source: TemporaryCluster
let env: Record<string, string>
const directory = mkdtempSync(join(tmpdir(), 'naru-scripts-'))

beforeAll(async () => {
  const settings = [
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:ANONYMOUS',
  ]
  const launch = () =>
    launchTemporaryCluster({ executable, brokers: 1, settingsOf: () => settings })
  ;[cluster, source] = await Promise.all([launch(), launch()])
  const variables = {
    SCHEMA_REGISTRY_URL: 'registry',
    CONNECT_URL: 'connect',
    MIRROR_URL: 'mirror',
  }
  env = { NARU_BOOTSTRAP: cluster.bootstrap, INIT_CWD: directory }
  await Promise.all(
    Object.entries(variables).map(async ([variable, service]) => {
      env[variable] = (await cluster.services.start(service)).url
    }),
  )
  writeFileSync(join(directory, 'order.avsc'), '"string"')
  const connector = {
    'connector.class': 'Datagen',
    'kafka.topic': 'random',
    quickstart: 'orders',
    iterations: 1,
  }
  writeFileSync(join(directory, 'orders.json'), JSON.stringify(connector))
})

afterAll(async () => {
  await Promise.all([cluster, source].map((each) => each?.[Symbol.asyncDispose]()))
  rmSync(directory, { recursive: true })
})

async function json(args: string | readonly string[], run = hostedNaru) {
  const words = typeof args === 'string' ? args.split(' ') : args
  const { code, stdout, stderr } = await run([...words, '--json'], { env })
  return { code, stderr, ...JSON.parse(stdout) }
}

/** The arguments of the first example in the command's help, applied to the test's clusters. */
function exampleOf(command: CommandUnknownOpts): string[] {
  const help: string[] = []
  command.configureOutput({ writeOut: (text) => help.push(text) }).outputHelp()
  const line = /^ {2}\$ naru (.*)/m.exec(help.join(''))?.[1] ?? ''
  return line
    .replace('kafka:9092', source.bootstrap)
    .replace('quorum add 4', 'quorum add 1')
    .replace(' --dry-run', '')
    .replaceAll("'", '')
    .split(' ')
}

const skipped = {
  code: 0,
  stderr: '',
  applied: false,
  skipped: { length: 1 },
  items: [],
  errors: [],
}

describe('in an empty cluster', () => {
  it.concurrent.for(commandsWith('--if-exists'))(
    'naru %s --if-exists skips',
    async ([, command]) => {
      expect(await json([...exampleOf(command), '--if-exists'])).toMatchObject(skipped)
    },
  )
})

describe('when run twice', () => {
  it.for(commandsWith('--if-not-exists'))(
    'naru %s --if-not-exists skips',
    async ([path, command]) => {
      const args = [...exampleOf(command), '--if-not-exists']
      const items = { length: path === 'quorum add' ? 0 : 1 }
      expect(await json(args)).toMatchObject({ code: 0, items, applied: items.length > 0 })
      expect(await json(args)).toMatchObject(skipped)
    },
  )
})

describe('for a resource that exists', () => {
  beforeAll(async () => {
    await json('quota set --user alice --produce 1MiB')
    await json('group seek billing --to earliest --topic orders')
  })

  it.for([
    'group delete billing --yes',
    'topic delete orders --yes',
    'user delete alice --yes',
    'acl remove --user alice --yes',
    'quota remove --user alice',
    'schema delete orders-value --yes',
    'schema delete orders-value --permanent --yes',
    'connect delete orders --yes',
    'mirror delete legacy --yes',
  ])('naru %s --if-exists deletes it once', async (line) => {
    const deleted = { code: 0, applied: true, items: { length: 1 } }
    expect(await json(`${line} --if-exists`)).toMatchObject(deleted)
    expect(await json(`${line} --if-exists`)).toMatchObject(skipped)
  })
})

it('does not take the 404 of another service for a missing resource', async () => {
  const connector = await json(`connect delete x --if-exists --url ${env['SCHEMA_REGISTRY_URL']}`)
  const subject = await json(`schema delete x --if-exists --registry ${env['CONNECT_URL']}`)
  expect([connector, subject]).toMatchObject(Array(2).fill({ code: 1, kind: 'Error' }))
})

it('attempts every name, and exits with 1 if one has failed', async () => {
  const { code, stdout, stderr } = await hostedNaru(['topic', 'create', 'a', 'in/valid', 'b'], {
    env,
  })
  expect({ code, stdout }).toEqual({
    code: 1,
    stdout: '✓ created a · 1 partition · 1 replica\n✓ created b · 1 partition · 1 replica\n',
  })
  expect(stderr).toMatch(/^✗ Cannot create topic in\/valid/)
  for (const verb of ['describe', 'delete --yes']) {
    expect(await json(`topic ${verb} a missing b`)).toMatchObject({
      code: 1,
      items: [{ name: 'a' }, { name: 'b' }],
      errors: [{ name: 'missing', reason: 'UNKNOWN_TOPIC_OR_PARTITION' }],
    })
  }
})

it('lists the name of a user once, whatever its mechanisms', async () => {
  await json('user create carol')
  const { stdout } = await hostedNaru(['user', 'list', '--format', 'name'], { env })
  expect(stdout.match(/^carol$/gm)).toHaveLength(1)
})

it('reports that removing no ACL has changed nothing', async () => {
  expect(await json('acl remove --user carol --yes')).toMatchObject({ code: 0, applied: false })
})

it('lets concurrent scripts create the same topic', async () => {
  const results = await Promise.all(
    [1, 2, 3].map(() => json('topic create once --if-not-exists', naru)),
  )
  expect(results.map(({ code }) => code)).toEqual([0, 0, 0])
  expect(results.filter(({ applied }) => applied)).toHaveLength(1)
})
