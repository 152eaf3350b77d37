// The development image in place of other brokers: compose files, and Testcontainers' own modules.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { connect } from '@naru/client'
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { buildTimeoutMs, missingDocker } from '../support/docker.ts'
import { snapshotTree, writeFileWithParents } from '../support/file-tree.ts'
import { isInstalled } from '../support/installed.ts'
import { downloadDependencies, quickJvm } from '../support/java-tools.ts'
import { reservePorts } from '../support/reserved-ports.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'

/** Testcontainers for Node takes the tag for a version of Confluent's image. */
const image = 'naru-dev-test:8.0.0'
const modules = join(import.meta.dirname, 'testcontainers')
const cache = join(root, 'node_modules/.cache')

const reason = missingDocker()
if (reason !== undefined) process.stderr.write(`Skipped: ${reason}\n`)

async function write(bootstrap: string): Promise<void> {
  await using client = await connect(bootstrap)
  await client.producer().send({ topic: 'orders', value: 'tea' })
}

async function read(bootstrap: string): Promise<string[]> {
  await using client = await connect(bootstrap)
  const records = client.consume('orders', { from: 'earliest', untilEnd: true })
  return await Array.fromAsync(records, ({ value }) => String(value))
}

/** Runs a program of testcontainers/, which keeps its container until its input ends. */
async function expectRoundTrip(program: string, args: readonly string[]): Promise<void> {
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] })
  const exited = once(child, 'close')
  onTestFinished(async () => {
    child.stdin.end()
    await exited
  })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const { value: line = '' } = await lines.next()
  expect(line).toMatch(/^bootstrap=/)
  const bootstrap = line.slice('bootstrap='.length)
  await write(bootstrap)
  expect(await read(bootstrap)).toEqual(['tea'])
}

function temporaryDirectory(): string {
  const { path, remove } = mkdtempDisposableSync(join(tmpdir(), 'naru-dev-image-'))
  onTestFinished(remove)
  return path
}

/** Returns a function that runs `docker compose`. The project is removed after the test. */
function useCompose(name: string, file: string, env = process.env) {
  const compose = (...args: string[]) =>
    run('docker', ['compose', '-p', `naru-test-${name}`, '-f', file, ...args], {
      env,
      timeoutMs: 120_000,
    })
  onTestFinished(async () => void (await compose('down', '--volumes', '--timeout', '0')))
  return compose
}

describe.skipIf(reason !== undefined)('the development image', () => {
  beforeAll(async () => {
    const target = ['-f', join(root, 'deploy/Dockerfile'), '--target', 'dev']
    await run('docker', ['build', ...target, '-t', image, root], { timeoutMs: buildTimeoutMs })
    // Otherwise Testcontainers pulls images to reap containers, check the engine and find its host.
    process.env['TESTCONTAINERS_HOST_OVERRIDE'] = 'localhost'
    process.env['TESTCONTAINERS_RYUK_DISABLED'] = 'true'
    process.env['TESTCONTAINERS_CHECKS_DISABLE'] = 'true'
  })

  it.each(['apache', 'confluent', 'bitnami'])(
    'runs a compose file for the %s image, and keeps records in its volumes',
    async (family) => {
      const [port, otherPort] = await reservePorts(2)
      const env = { ...process.env, PORT: String(port), OTHER_PORT: String(otherPort) }
      const file = join(import.meta.dirname, 'compose', `${family}.yml`)
      const compose = useCompose(family, file, env)
      const up = async () => {
        await compose('up', '--detach')
        const init = (await compose('ps', '--all', '--quiet', 'init')).trim()
        expect(await run('docker', ['wait', init]), await compose('logs')).toBe('0\n')
        await compose('up', '--wait', 'kafka')
      }
      const bootstrap = `localhost:${port}`
      await up()
      {
        await using client = await connect(bootstrap)
        expect((await client.admin.cluster.describe()).clusterId).toBe(`${family}-style`)
        expect((await client.admin.describeTopic('orders')).partitions).toHaveLength(3)
      }
      await write(bootstrap)
      await compose('down')
      await up()
      expect(await read(bootstrap)).toEqual(['tea'])
    },
  )

  it("replaces Redpanda as the guide describes, and keeps data in Redpanda's volume", async () => {
    const [port, registryPort] = await reservePorts(2)
    const guide = readFileSync(join(root, 'docs/guides/REPLACING-KAFKA.md'), 'utf8')
    const [, recipe = ''] = /^## Redpanda$.*?^```yaml\n(.*?)^```/ms.exec(guide) ?? []
    const file = join(temporaryDirectory(), 'compose.yml')
    writeFileSync(
      file,
      recipe
        .replace('naru-dev', image)
        .replaceAll('19092', String(port))
        .replace('18081', String(registryPort)),
    )
    const compose = useCompose('redpanda', file)
    await compose('up', '--wait')
    await write(`localhost:${port}`)
    const response = await fetch(
      `http://localhost:${registryPort}/subjects/orders-value/versions`,
      {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ schema: '"string"' }),
      },
    )
    expect(response.status).toBe(200)
    await compose('down')
    await compose('up', '--wait')
    expect(await read(`localhost:${port}`)).toEqual(['tea'])
    const inNetwork = (line: string) => compose('run', '--rm', 'redpanda', ...line.split(' '))
    expect(await inNetwork('curl -fsS redpanda:8081/subjects')).toBe('["orders-value"]')
    const groups = 'kafka-consumer-groups --bootstrap-server redpanda:9092 --group billing'
    await inNetwork(`${groups} --topic orders --reset-offsets --to-latest --execute`)
    expect(await inNetwork(`${groups} --describe`)).toMatch(/^billing +orders +0 +1 +1 +0 /m)
  })

  it.each([
    ['Redpanda', '/var/lib/redpanda/data', 'redpanda/controller/0_0/0-1-v1.log'],
    ['Redpanda', '/var/lib/redpanda', 'data/redpanda/kvstore/0_0/0-0-v1.log'],
    ['Apache Kafka', '/var/lib/kafka/data', 'bootstrap.checkpoint'],
    ['Apache Kafka', '/bitnami', 'kafka/data/recovery-point-offset-checkpoint'],
    ['Apache Kafka', '/kafka', 'kafka-logs-0f3a/recovery-point-offset-checkpoint'],
    ['Apache Kafka', '/kafka/data', '1/recovery-point-offset-checkpoint'],
  ])('rejects the data of %s in a volume at %s, and leaves it', async (broker, path, file) => {
    const volume = temporaryDirectory()
    writeFileWithParents(join(volume, file))
    const before = snapshotTree(volume)
    const start = run('docker', ['run', '--rm', '-v', `${volume}:${path}`, image])
    await expect(start).rejects.toThrow(`is a data directory of ${broker}`)
    expect(snapshotTree(volume)).toEqual(before)
  })

  it('rejects a volume at a usual data path that log.dirs leaves unused', async () => {
    const args = ['-v', '/var/lib/kafka/data', '-e', 'KAFKA_LOG_DIRS=/tmp/kraft-combined-logs']
    await expect(run('docker', ['run', '--rm', ...args, image])).rejects.toThrow(
      'must include a directory on the volume at /var/lib/kafka/data',
    )
  })

  it('has the programs that scripts use, and rejects the commands that it lacks', async () => {
    const script = `set -e
      hostname -i | awk '{ print $1 }' | xargs getent hosts
      ps ax | grep ps; netstat -tln; which nc curl; find /etc/naru | tar -czf /tmp/t -T -
      touch /run/a /var/log/a /var/tmp/a; test -s /etc/ssl/certs/ca-certificates.crt
      naru version; naru completion bash || test $? = 2; naru sql start`
    await expect(run('docker', ['run', '--rm', image, 'sh', '-c', script])).rejects.toThrow(
      'not part of the development image',
    )
  })

  it.each(['/etc/kafka/docker', '/mnt/shared/config', '/opt/bitnami/kafka/config'])(
    'reads a server.properties that is mounted in %s',
    async (directory) => {
      const write = `mkdir -p ${directory} && echo num.partitions=x > ${directory}/server.properties`
      const start = run('docker', ['run', '--rm', image, 'sh', '-c', `${write} && /run.sh`])
      await expect(start).rejects.toThrow('NARU-CFG-003')
    },
  )

  describe('with Testcontainers for Node', () => {
    beforeAll(async () => {
      const flags = ['--no-save', '--ignore-scripts', '--no-audit', '--prefer-offline']
      await run('npm', ['install', '--prefix', modules, ...flags], { timeoutMs: 300_000 })
    })

    it('starts as a KafkaContainer', async () => {
      const { KafkaContainer } = createRequire(join(modules, 'package.json'))(
        '@testcontainers/kafka',
      )
      await using container = await new KafkaContainer(image).start()
      // Version 12.2 waits only for its own start script, whatever the image.
      const { exitCode } = await container.exec('cub kafka-ready -b localhost:9092 1 60')
      expect(exitCode).toBe(0)
      const bootstrap = `${container.getHost()}:${container.getMappedPort(9093)}`
      await write(bootstrap)
      expect(await read(bootstrap)).toEqual(['tea'])
    })
  })

  describe.skipIf(!isInstalled('javac') || !isInstalled('mvn'))(
    'with Testcontainers for Java',
    () => {
      const libraries = join(cache, 'testcontainers')
      beforeAll(() => downloadDependencies('test/deploy/testcontainers/pom.xml', libraries))

      it.each(['apache', 'confluent', 'legacy', 'legacy-kraft'])(
        'starts as the %s container',
        (module) => {
          const program = join(modules, 'StartKafka.java')
          return expectRoundTrip('java', [
            ...quickJvm,
            '-cp',
            `${libraries}/*`,
            program,
            image,
            module,
          ])
        },
      )
    },
  )

  describe.skipIf(!isInstalled('python3'))('with Testcontainers for Python', () => {
    const environment = join(cache, 'testcontainers-python')
    const python = join(environment, 'bin/python')
    beforeAll(async () => {
      const options = { timeoutMs: 300_000 }
      if (!existsSync(python)) await run('python3', ['-m', 'venv', environment], options)
      // The Kafka module imports `packaging` without declaring it.
      await run(python, ['-m', 'pip', 'install', 'testcontainers==4.16.0', 'packaging'], options)
    })

    it.each(['default', 'kraft'])('starts as a KafkaContainer in its %s mode', (mode) =>
      expectRoundTrip(python, [join(modules, 'start_kafka.py'), image, mode]),
    )
  })

  describe.skipIf(!isInstalled('go'))('with Testcontainers for Go', () => {
    const program = join(cache, 'testcontainers-go')
    beforeAll(async () => {
      const args = ['-C', join(modules, 'go'), 'build', '-buildvcs=false', '-o', program]
      await run('go', args, { timeoutMs: buildTimeoutMs })
    })

    it('starts with kafka.Run', () => expectRoundTrip(program, [image]))
  })
})
