import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { connect } from '@naru/client'
import { executableOf, launchTemporaryCluster } from '@naru/launcher'
import { parseProperties } from '@naru/model'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Project } from './project.ts'
import type { Runtime, Toolchain } from './toolchain.ts'

/** Declares the tests that run consumer/scenario.cjs. They share the build of install.test.ts. */
export function testRuntimes(
  project: Project,
  toolchain: Toolchain,
  tarballOf: (name: string) => string,
): void {
  const variables: string[] = []
  const clusters = new AsyncDisposableStack()

  const expected = JSON.stringify({
    alias: {
      codecs: ['None', 'GZIP', 'Snappy', 'LZ4'],
      tags: ['a', 'b'],
      partitions: [{ partition: 0, offset: '4', metadata: null }],
      zstd: 'written',
    },
    client: {
      jobs: ['{"id":1}', '{"id":9007199254740993}'],
      ids: ['1', '9007199254740993'],
      zstd: [true],
      isOwnError: true,
      failure: '127.0.0.1:1 refused the connection (ECONNREFUSED)',
      grpc: 'gRPC needs an optional package: npm install @grpc/grpc-js @grpc/proto-loader',
    },
    serdes: {
      values: Array(3).fill({ item: 'tea', id: '9007199254740993' }),
      epoch: '1970-01-01T00:00:00Z',
    },
    login: 'SASL_SSL',
  })

  async function expectToWork(runtime: Runtime, script: string): Promise<void> {
    // Bun would otherwise download a missing optional package.
    const flags = runtime === 'bun' ? ['--no-install'] : []
    const command = [...variables, toolchain.executableOf(runtime), ...flags, script]
    const output = await project.run('env', command, { cwd: dirname(script) })
    expect(output).toBe(`${expected}\n`)
  }

  beforeAll(async () => {
    for (const file of ['main.cjs', 'main.mjs', 'jest.cjs', 'jsdom.cjs', 'scenario.cjs']) {
      project.copy(file)
    }
    project.write('package.json', '{}')
    const libraries = ['@naru/client', '@naru/internal', '@naru/serdes'].map(tarballOf)
    await project.install([...libraries, `kafkajs@file:${tarballOf('@naru/kafkajs')}`])
    const executable = executableOf('@naru/cli', import.meta.url)
    const secure = clusters.use(
      await launchTemporaryCluster({ executable, brokers: 1, isSecure: true }),
    )
    const file = secure.security?.commandConfig as string
    const settings = parseProperties(readFileSync(file, 'utf8'), file)
    const properties = Object.fromEntries(settings.map(({ name, value }) => [name, value]))
    variables.push(`SECURE=${JSON.stringify({ ...properties, bootstrap: secure.bootstrap })}`)
    const config = {
      'group.initial.rebalance.delay.ms': 0,
      'group.share.min.heartbeat.interval.ms': 100,
      'group.share.heartbeat.interval.ms': 200,
      'offsets.topic.num.partitions': 1,
      'share.coordinator.state.topic.num.partitions': 1,
      'transaction.state.log.num.partitions': 1,
    }
    const cluster = clusters.use(await startCluster({ config }))
    const { url } = await cluster.startService('registry')
    variables.push(`BOOTSTRAP=${cluster.bootstrap}`, `REGISTRY=${url}`)
    await using client = await connect(cluster.bootstrap)
    await client.producer({ compression: 'zstd' }).send({ topic: 'zstd', value: 'tea '.repeat(50) })
  })

  afterAll(() => clusters.disposeAsync())

  describe.each(['node', 'bun'] as const)('on %s', (runtime) => {
    it.each(['main.cjs', 'main.mjs'])('runs %s', (file) =>
      expectToWork(runtime, join(project.path, file)),
    )
  })

  it('runs under Jest', async () => {
    const command = [...variables, `EXPECTED=${expected}`, ...toolchain.jest('jest.cjs')]
    expect(await project.run('env', command)).toContain('3 passed')
  })

  it("runs in Jest's jsdom environment, also with fake timers", async () => {
    const command = [...variables, ...toolchain.jest('jsdom.cjs')]
    expect(await project.run('env', command)).toContain('2 passed')
  })

  it.each([
    ['esbuild', 'main.cjs'],
    ['rolldown', 'main.mjs'],
    ['webpack', 'main.cjs'],
  ] as const)('runs without node_modules when %s has bundled %s', async (bundler, entry) => {
    await expectToWork('node', await toolchain.bundle(bundler, project, entry))
  })
}
