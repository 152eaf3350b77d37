// End-to-end tests of CLI conventions: formats, exit codes, confirmations, color and help.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { useCommandHost } from '../support/command-host/index.ts'
import { isInstalled } from '../support/installed.ts'
import { type CommandResult, naru, startNaru, startNaruOnTerminal } from '../support/naru.ts'
import { reservePort } from '../support/reserved-ports.ts'

const hostedNaru = useCommandHost()

/** Prefix of ANSI color sequences. */
const ansiPrefix = '\x1b['

let broker: BrokerProcess
let env: Record<string, string>

beforeAll(async () => {
  broker = await BrokerProcess.start()
  env = { NARU_BOOTSTRAP: broker.bootstrap }
  await ok(['topic', 'create', 'sales', '-p', '3'])
  await ok(['produce', 'sales', '-k', 'user-7'], '1\n2\n3\n4\n5\n')
})

afterAll(async () => {
  await broker[Symbol.asyncDispose]()
})

function run(args: readonly string[], input = ''): Promise<CommandResult> {
  return hostedNaru(args, { env, input })
}

/** Runs a command, asserts success and returns its stdout. */
async function ok(args: readonly string[], input = ''): Promise<string> {
  const { code, stdout, stderr } = await run(args, input)
  expect({ args, code, stderr }).toEqual({ args, code: 0, stderr: '' })
  return stdout
}

describe('formats', () => {
  it('table: no borders, two spaces between columns, right-aligned numbers', async () => {
    await ok(['topic', 'create', 'a-longer-name', '-p', '12'])
    expect(await ok(['topic', 'list'])).toBe(
      [
        'NAME           PARTITIONS  REPLICAS',
        'a-longer-name          12         1',
        'sales                   3         1',
        '',
      ].join('\n'),
    )
    await ok(['topic', 'delete', 'a-longer-name', '--yes'])
  })

  it('json: one document, 64-bit numbers as strings', async () => {
    const list = await ok(['topic', 'list', '--format', 'json'])
    expect(JSON.parse(list)).toEqual({
      apiVersion: 'naru/v1',
      kind: 'TopicList',
      items: [
        {
          name: 'sales',
          partitions: 3,
          replicas: 1,
          underReplicated: 0,
          leaderless: 0,
          topicId: expect.stringMatching(/^[\w-]{22}$/),
        },
      ],
      errors: [],
    })
    const described = JSON.parse(await ok(['topic', 'describe', 'sales', '--format', 'json']))
    expect(described.kind).toBe('TopicDescription')
    expect(described.items[0].partitions[2]).toEqual({
      partition: 2,
      leader: 1,
      replicas: [1],
      isr: [1],
      start: '0',
      end: '5',
      records: '5',
      leaderEpoch: 0,
      elr: [],
      state: [],
    })
  })

  it('tsv, name and ndjson print one line per item without a header', async () => {
    expect(await ok(['topic', 'list', '--format', 'name'])).toBe('sales\n')
    const tsv = await ok(['topic', 'list', '--format', 'tsv'])
    expect(tsv).toMatch(/^sales\t3\t1\t0\t0\t[\w-]{22}\n$/)
    const change = ['topic', 'set', 'sales', 'retention.ms=', '--dry-run', '--format', 'tsv']
    expect(await ok(change)).toBe('sales\tretention.ms\t604800000\t-\n')
    const lines = (await ok(['topic', 'list', '--format', 'ndjson'])).trimEnd().split('\n')
    expect(lines.map((line) => JSON.parse(line).name)).toEqual(['sales'])
  })

  it.each([
    [['topic', 'list'], 'leaderless'],
    [['topic', 'describe'], 'partitions[].leaderEpoch'],
    [['topic', 'create'], 'settings'],
    [['topic', 'set'], 'before'],
    [['topic', 'delete'], 'records'],
    [['consume'], 'timestamp'],
    [['produce'], 'first'],
    [['errors'], 'remedy'],
    [['version'], 'platform'],
  ])('help of %j is printed without a cluster', async (command, field) => {
    const unreachable = { env: { NARU_BOOTSTRAP: 'nohost.invalid:1' } }
    const { code, stdout } = await hostedNaru([...command, '--format', 'help'], unreachable)
    expect(code).toBe(0)
    expect(stdout).toContain('"apiVersion":"naru/v1"')
    expect(stdout).toMatch(new RegExp(`^${RegExp.escape(field)} `, 'm'))
  })

  it('rejects an unknown format and lists the valid ones', async () => {
    const { code, stdout, stderr } = await run(['topic', 'list', '--format', 'yaml'])
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' })
    expect(stderr).toContain('Unsupported format "yaml"')
    expect(stderr).toContain('Valid formats: table, wide, json, ndjson, tsv, name')
  })

  it('--json is --format json', async () => {
    expect(await ok(['topic', 'list', '--json'])).toBe(
      await ok(['topic', 'list', '--format', 'json']),
    )
    expect((await run(['topic', 'list', '--json', '--format', 'json'])).code).toBe(0)
    const failed = await run(['topic', 'describe', 'salse', '--json'])
    expect(JSON.parse(failed.stdout)).toMatchObject({ kind: 'Error', error: { code: 'KAFKA-3' } })
  })

  it.each([
    [
      ['topic', 'list', '--json', '--format', 'tsv'],
      '--json and --format tsv are mutually exclusive',
    ],
    [['consume', 'sales', '--json', '-f', '%v'], "cannot be used with option '--json'"],
  ])('rejects %j', async (command, reason) => {
    const { code, stdout, stderr } = await run(command)
    expect(code).toBe(2)
    expect(JSON.parse(stdout)).toMatchObject({ kind: 'Error', error: { reason: 'USAGE' } })
    expect(stderr).toContain(reason)
  })

  it('json: prints an error document in addition to the stderr message', async () => {
    const { code, stdout, stderr } = await run(['topic', 'describe', 'salse', '--format', 'json'])
    expect(code).toBe(1)
    expect(JSON.parse(stdout)).toEqual({
      apiVersion: 'naru/v1',
      kind: 'Error',
      error: {
        code: 'KAFKA-3',
        reason: 'UNKNOWN_TOPIC_OR_PARTITION',
        message:
          'Cannot describe topic salse: topic salse does not exist (UNKNOWN_TOPIC_OR_PARTITION, 3)',
        where: `${broker.bootstrap} (from NARU_BOOTSTRAP)`,
        hint: 'Did you mean sales?',
        docs: 'naru errors KAFKA-3',
      },
    })
    expect(stderr).toBe(
      [
        '✗ Cannot describe topic salse: topic salse does not exist (UNKNOWN_TOPIC_OR_PARTITION, 3)',
        `  where: ${broker.bootstrap} (from NARU_BOOTSTRAP)`,
        '  hint: Did you mean sales?',
        '  code: KAFKA-3   docs: naru errors KAFKA-3',
        '',
      ].join('\n'),
    )
  })

  it('json: prints an error document for usage errors', async () => {
    const { code, stdout } = await run(['topic', 'list', '--format=json', '--colour'])
    expect(code).toBe(2)
    expect(JSON.parse(stdout).error).toMatchObject({ code: 'NARU-CLI-001', reason: 'USAGE' })
  })
})

describe('usage', () => {
  it.each([
    [['topic', 'lst'], "Unknown command 'lst'", 'Did you mean list?'],
    [['consme', 'sales'], "Unknown command 'consme'", 'Did you mean consume?'],
    [['help', 'consme'], "Unknown command 'consme'", 'Did you mean consume?'],
    [['topic', 'list', '--fromat', 'json'], "Unknown option '--fromat'", 'Did you mean --format?'],
    [['topic', 'list', 'sales'], "Too many arguments for 'list'", '`naru topic list --help`'],
    [['topic', 'create'], "Missing required argument 'name'", '`naru topic create --help`'],
    [['topic', 'create', 'x', '-p', '0'], '--partitions must be an integer from 1', ''],
    [['topic', 'create', 'x', '-p', '1e3'], '--partitions must be an integer from 1', ''],
    [['topic', 'create', 'x', '-c', 'a'], '--config must be key=value, got "a"', ''],
    [['topic', 'create', 'x', '-c', 'a=1', '-c', 'a=2'], '--config has duplicate key a', ''],
    [['topic', 'list', '--timeout', '5'], '--timeout must be a duration such as 500ms, 10s', ''],
    [['topic', 'list', '--color', 'red'], 'Allowed choices are auto, always, never', ''],
    [['topic', 'list', '-b', 'localhost:99999'], 'invalid address "localhost:99999"', 'host:port'],
    [['topic', 'list', '-b', 'PLAINTEXT://localhost:9092'], 'invalid address', 'host:port'],
    [['consume', 'sales', '-o', 'soon'], 'Invalid offset "soon"', '@TIME'],
    [['consume', 'sales', '-n', 'x'], '--number must be an integer', ''],
    [['consume', 'sales', '-f', '%q'], 'Invalid sequence "%q" in the template', '%k key'],
    [['consume', 'sales', '-f', '%v', '--format', 'tsv'], 'cannot be used with option', ''],
    [['produce', 'sales', '-z', 'brotli'], 'Allowed choices are none, gzip, snappy, lz4, zstd', ''],
    [['produce', 'sales', '--tombstone'], '--tombstone requires --key', ''],
    [['produce', 'sales', '-k', 'a', '--key-separator', ':'], 'cannot be used with option', ''],
    [['produce', 'sales', 'no-such-file'], 'Cannot read no-such-file: no such file', ''],
    [['produce', 'sales', '/'], 'Cannot read /: is a directory', ''],
    [['start', '-c', 'no-such-file'], 'Cannot read the configuration', 'properties file'],
    [['errors', 'NARU-NET-0004'], 'Unknown error code NARU-NET-0004', 'Did you mean NARU-NET-004?'],
  ])('rejects %j', async (args, message, hint) => {
    const { code, stdout, stderr } = await run(args)
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' })
    expect(stderr).toContain(message)
    expect(stderr).toContain(hint)
    expect(stderr).toMatch(/^✗ [A-Z-].*\n( {2}.*\n)+$/)
  })

  it('prefers the flag, then NARU_BOOTSTRAP, then KAFKA_BOOTSTRAP_SERVERS', async () => {
    const address = broker.bootstrap
    const cases: [string[], Record<string, string>][] = [
      [['-b', address], { NARU_BOOTSTRAP: 'localhost:1' }],
      [['--bootstrap-server', `localhost:1,${address}`], {}],
      [[], { NARU_BOOTSTRAP: address, KAFKA_BOOTSTRAP_SERVERS: 'localhost:1' }],
      [[], { NARU_BOOTSTRAP: '', KAFKA_BOOTSTRAP_SERVERS: address }],
    ]
    const results = await Promise.all(
      cases.map(([flags, vars]) => hostedNaru(['topic', 'list', ...flags], { env: vars })),
    )
    expect(results.map(({ code }) => code)).toEqual([0, 0, 0, 0])
  })
})

describe('help', () => {
  const commands = [
    ['dev'],
    ['start'],
    ['topic', 'create'],
    ['topic', 'list'],
    ['topic', 'describe'],
    ['topic', 'set'],
    ['topic', 'delete'],
    ['produce'],
    ['consume'],
    ['errors'],
    ['version'],
  ]

  /** Extracts the example command lines from a command's help. */
  async function examplesOf(command: readonly string[]): Promise<string[]> {
    const help = await ok([...command, '--help'])
    expect(await ok(['help', ...command])).toBe(help)
    return [...help.matchAll(/^ {2}\$ (.*)$/gm)].map((match) => match[1] as string)
  }

  it('lists commands and exit codes when run without arguments', async () => {
    const help = await ok([])
    expect(help).toContain('Usage: naru [options] [command]')
    expect(help).toContain('3    the cluster could not be reached')
    expect(await ok(['help'])).toBe(help)
  })

  it('shows examples that work', async () => {
    const examples = (await Promise.all(commands.map(examplesOf))).flat()
    expect(examples.length).toBeGreaterThan(15)
    // Skip commands that start a broker, which never exit, and run deletions last.
    const terminating = examples.filter((line) => !/naru (dev|start)/.test(line))
    const isDeletion = (line: string) => line.includes('topic delete')
    const ordered = [
      ...terminating.filter((l) => !isDeletion(l)),
      ...terminating.filter(isDeletion),
    ]
    for (const line of ordered) {
      const input = line.startsWith('echo hello | ') ? 'hello\n' : 'key:value\n'
      const words = line.replace(/^echo hello \| /, '').replace('lines.txt', '-')
      const args = words.split(' ').slice(1)
      const unquoted = args
        .join(' ')
        .match(/'[^']*'|\S+/g)
        ?.map((w) => w.replaceAll("'", ''))
      const { code, stderr } = await run(
        unquoted ?? [],
        args[0] === 'produce' ? input.repeat(5) : '',
      )
      expect({ line, code, stderr }).toMatchObject({ line, code: 0 })
    }
  })

  it('explains codes by number and by name', async () => {
    expect(await ok(['errors', '3'])).toContain('UNKNOWN_TOPIC_OR_PARTITION')
    expect(await ok(['errors', 'unknown_topic_or_partition'])).toContain('KAFKA-3')
    expect(await ok(['errors', 'naru-net-004'])).toContain('Remedy: Enable TLS in the client')
  })
})

describe('topics', () => {
  const args = ['topic', 'create', 'made', '-p', '2', '-c', 'retention.ms=7000']

  beforeEach(() => ok(args))
  afterEach(() => ok(['topic', 'delete', 'made', '--yes']))

  it('create previews with --dry-run and then creates the topic', async () => {
    await ok(['topic', 'delete', 'made', '--yes'])
    const preview = await ok([...args, '--dry-run'])
    expect(preview).toBe('would create made · 2 partitions · 1 replica\n  retention.ms=7000\n')
    const dry = JSON.parse(await ok([...args, '--dry-run', '--format', 'json']))
    expect(dry).toMatchObject({ kind: 'TopicCreation', applied: false })
    const done = JSON.parse(await ok([...args, '--format', 'json']))
    expect(done).toEqual({ ...dry, applied: true })
    const repeated = await run(args)
    expect(repeated.code).toBe(1)
    expect(repeated.stderr).toContain('(TOPIC_ALREADY_EXISTS, 36)')
  })

  it('describe shows leaders, replicas, offsets and non-default configs', async () => {
    const text = await ok(['topic', 'describe', 'made'])
    expect(text.replace(/id \S+/, 'id ID')).toBe(
      [
        'made · 2 partitions · 1 replica · id ID',
        '',
        'SETTING       VALUE  SOURCE',
        'retention.ms  7000   topic',
        '',
        'PARTITION  LEADER  REPLICAS  ISR  START  END  RECORDS  ELR  STATE',
        '        0       1  1         1        0    0        0  -    -',
        '        1       1  1         1        0    0        0  -    -',
        '',
      ].join('\n'),
    )
  })

  it('set previews with --dry-run and then alters the config', async () => {
    const set = (...words: string[]) => ok(['topic', 'set', 'made', ...words])
    expect(await set('retention.ms=9000', '--dry-run')).toBe(
      'would configure made\n  retention.ms  7000 → 9000\n',
    )
    expect(await set('retention.ms=9000')).toBe('✓ configured made\n  retention.ms  7000 → 9000\n')
    expect(await set('retention.ms=')).toContain('9000 → the default')
    expect(await ok(['topic', 'describe', 'made'])).not.toContain('retention.ms')
  })

  it('set warns if old records lose the built-in retention', async () => {
    await using client = await connect(broker.bootstrap)
    await client.admin.createTopic('imported', { partitions: 1 })
    const preview = ['topic', 'set', 'imported', 'retention.ms=14d', '--dry-run']
    await ok(preview)
    await client.producer().send({ topic: 'imported', value: 'old', timestamp: 1n })
    expect((await run(preview)).stderr).toContain('counts from timestamps alone')
    await ok(['topic', 'delete', 'imported', '--yes'])
  })

  it('set suggests a similar config name and explains an invalid value', async () => {
    const unknown = await run(['topic', 'set', 'made', 'retention.sm=1'])
    expect(unknown.code).toBe(2)
    expect(unknown.stderr).toContain('hint: Did you mean retention.ms?')
    const bad = await run(['topic', 'set', 'made', 'retention.ms=soon'])
    expect(bad.code).toBe(1)
    expect(bad.stderr).toContain('Invalid value soon for retention.ms')
    expect(bad.stderr).toContain('(INVALID_CONFIG, 40)')
  })

  it('add-partitions warns that keys move, and needs a confirmation', async () => {
    const add = (...words: string[]) => run(['topic', 'add-partitions', 'made', ...words])
    expect(await add('--total', '5', '--dry-run')).toMatchObject({
      stdout: 'would add 3 partitions to made · 2 → 5\n',
      stderr: expect.stringContaining('most keys will move'),
    })
    expect((await add('--total', '5')).code).toBe(5)
    expect((await add('--total', '5', '--yes')).stdout).toContain('added 3 partitions to made')
    expect((await add('--total', '5', '--yes')).stderr).toContain('INVALID_PARTITIONS')
  })

  it('delete-records deletes what its preview shows, after a confirmation', async () => {
    await run(['produce', 'made', '-p', '1'], 'a\nb\nc\n')
    const remove = (...words: string[]) => run(['topic', 'delete-records', 'made', ...words])
    expect((await remove('--yes')).code).toBe(2)
    expect((await remove('--all')).code).toBe(5)
    expect((await remove('--before', '2', '--dry-run')).stdout).toBe(
      'would delete 2 records from 1 partition of made\n  made:1  0 → 2\n',
    )
    expect((await remove('--before', '2', '-p', '1', '--yes')).code).toBe(0)
    expect(JSON.parse((await remove('--all', '--yes', '--json')).stdout)).toMatchObject({
      applied: true,
      items: [{ records: '0' }, { partition: 1, before: '2', after: '3', records: '1' }],
    })
  })

  it('delete exits with 5 without a terminal unless --yes is set', async () => {
    const dry = await ok(['topic', 'delete', 'sales', '--dry-run', '--format', 'json'])
    const plan = JSON.parse(dry)
    expect(plan).toEqual({
      apiVersion: 'naru/v1',
      kind: 'TopicDeletion',
      applied: false,
      items: [{ name: 'sales', partitions: 3, records: '5', retainedUntil: null }],
      errors: [],
    })
    expect(await ok(['topic', 'delete', 'sales', '--dry-run'])).toBe(
      'would delete sales · 3 partitions · 5 records\n',
    )
    const rejected = await run(['topic', 'delete', 'sales'])
    expect(rejected.code).toBe(5)
    expect(rejected.stderr).toContain('3 partitions and 5 records')
    expect(rejected.stderr).toContain('Add --yes')
    expect(await ok(['topic', 'list', '--format', 'name'])).toContain('sales\n')
    await ok(['topic', 'create', 'lost'])
    const real = await ok(['topic', 'delete', 'lost', '--yes', '--format', 'json'])
    expect(JSON.parse(real)).toMatchObject({ applied: true, items: [{ name: 'lost' }] })
  })
})

it("topic list shows the platform's own topics only with --internal", async () => {
  await ok(['topic', 'create', '_naru-console-history'])
  expect(await ok(['topic', 'list'])).not.toContain('_naru-console-history')
  expect(await ok(['topic', 'list', '--internal'])).toContain('_naru-console-history')
  await ok(['topic', 'delete', '_naru-console-history', '--yes'])
})

describe.skipIf(!isInstalled('script'))('on a terminal', () => {
  it.each([
    ['another\n', 5, 'Not confirmed: no changes were made'],
    ['\x04', 5, 'Not confirmed: no changes were made'],
    ['\x03', 130, 'Interrupted: no changes were made'],
  ])('input %j at the prompt aborts a deletion', async (input, code, message) => {
    const { child, exited, until } = startNaruOnTerminal(['topic', 'delete', 'sales'], { env })
    await until('Type the name of the topic')
    child.stdin.write(input)
    const { code: exitCode, stdout } = await exited
    expect(stdout).toContain('This would delete topic sales, which has 3 partitions and 5 records')
    expect(stdout).toContain(message)
    expect(exitCode).toBe(code)
  })

  it('deletion requires the topic name, or y for an empty topic', async () => {
    await ok(['topic', 'create', 'empty'])
    await ok(['topic', 'create', 'full'])
    await ok(['produce', 'full'], 'x\n')
    for (const [topic, input] of [
      ['empty', 'y\n'],
      ['full', 'full\n'],
    ] as const) {
      const { child, exited, until } = startNaruOnTerminal(['topic', 'delete', topic], { env })
      await until(topic === 'empty' ? 'Delete it? (y/n)' : 'Type the name')
      child.stdin.write(input)
      expect((await exited).code).toBe(0)
    }
    expect(await ok(['topic', 'list', '--format', 'name'])).toBe('sales\n')
  })

  it('uses color unless disabled', async () => {
    const onTerminal = async (args: string[], vars: Record<string, string> = {}) =>
      (await startNaruOnTerminal(['topic', 'list', ...args], { env: { ...env, ...vars } }).exited)
        .stdout
    const [plain, never, noColor, always] = await Promise.all([
      onTerminal([]),
      onTerminal(['--color', 'never']),
      onTerminal([], { NO_COLOR: '1' }),
      onTerminal(['--color', 'always'], { NO_COLOR: '1' }),
    ])
    expect(plain).toContain(ansiPrefix)
    expect(never).not.toContain(ansiPrefix)
    expect(noColor).not.toContain(ansiPrefix)
    expect(always).toContain(ansiPrefix)
    expect(always).not.toContain('Warning')
  })
})

describe('without a terminal', () => {
  it('uses no color unless forced', async () => {
    const forced = { env: { ...env, FORCE_COLOR: '1' } }
    const [piped, always, env1, never] = await Promise.all([
      naru(['topic', 'list'], { env }),
      naru(['topic', 'list', '--color', 'always'], { env }),
      naru(['topic', 'list'], forced),
      naru(['topic', 'list', '--color', 'never'], forced),
    ])
    expect(piped.stdout).not.toContain(ansiPrefix)
    expect(always.stdout).toContain(ansiPrefix)
    expect(env1.stdout).toContain(ansiPrefix)
    expect(never.stdout).not.toContain(ansiPrefix)
    const failed = await naru(['topic', 'list', '-b', 'localhost:1', '--color', 'always'])
    expect(failed.stderr).toContain(`${ansiPrefix}31m✗`)
  })

  it('client commands load neither the broker nor the logger', async () => {
    const hook =
      "import{registerHooks}from'node:module';registerHooks({load(u,c,n){process.stderr.write(u+'\\n');return n(u,c)}})"
    const node = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`]
    const { stdout, stderr } = await naru(['topic', 'list'], { env, node })
    expect(stdout).toContain('sales')
    expect(stderr).toContain('/packages/sdk/client/')
    expect(stderr).not.toMatch(/\/packages\/server\//)
    expect(stderr).not.toMatch(/\/node_modules\/(pino|level|classic-level)\//)
  })
})

describe('start', () => {
  it('tolerates client environment variables and exits with 0 on SIGTERM', async () => {
    const settings = ['listeners=PLAINTEXT://127.0.0.1:0', `log.dirs=${broker.directory}/started`]
    const flags = settings.flatMap((setting) => ['--set', setting])
    const { child, exited, until } = startNaru(['start', ...flags], {
      env: { ...env, NARU_NONSENSE: '1' },
    })
    await until('broker-ready')
    child.kill('SIGTERM')
    const { code, stdout } = await exited
    expect(code).toBe(0)
    expect(stdout).toContain('"NARU_NONSENSE":')
    expect(stdout).toContain('broker-stopped')
  })
  it('accepts a Kafka combined-mode server.properties', async () => {
    const file = join(broker.directory, 'kafka.properties')
    const controller = `127.0.0.1:${await reservePort()}`
    const lines = [
      'process.roles=broker,controller',
      'node.id=1',
      `controller.quorum.bootstrap.servers=${controller}`,
      `listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://${controller}`,
      'controller.listener.names=CONTROLLER',
      `log.dirs=${broker.directory}/kafka`,
    ]
    writeFileSync(file, lines.join('\n'))
    const { child, exited, until } = startNaru(['start', '-c', file], { env })
    await until('broker-ready')
    child.kill('SIGTERM')
    const { code, stdout } = await exited
    expect(code).toBe(0)
    expect(stdout).not.toContain('configs-ignored')
  })
})
