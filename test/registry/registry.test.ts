// The registry under `naru dev --with`. The tests share its state and run in order.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { leasePorts } from '@naru/launcher'
import { schemaRegistry } from '@naru/registry'
import { commonKeys } from '@naru/service-kit'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { runCurlExamples } from '../support/guide-examples.ts'
import { isInstalled } from '../support/installed.ts'
import { naru, startNaru } from '../support/naru.ts'
import { fuzzOpenApi } from '../support/openapi-fuzz.ts'
import { isExtended, seed } from '../support/run-length.ts'
import { callJson } from '../support/service-process.ts'
import { root } from '../support/sources.ts'

const guide = 'docs/guides/SCHEMA-REGISTRY.md'
const reference = 'docs/reference/services/registry.md'
const directory = mkdtempSync(join(tmpdir(), 'naru-registry-'))
let launcher: ReturnType<typeof startNaru>
let bootstrap: string
let registry: { url: string; pid: number }

beforeAll(async () => {
  const [broker, service] = [await leasePorts(1), await leasePorts(1)]
  const properties = [
    `listeners=http://127.0.0.1:${service.basePort}`,
    'kafkagroup.session.timeout.ms=2s',
  ]
  writeFileSync(join(directory, 'registry.properties'), properties.join('\n'))
  launcher = startNaru(
    [
      'dev',
      '--no-console',
      '-n1',
      `--port=${broker.basePort}`,
      `--directory=${directory}`,
      '--with=registry',
    ],
    {
      env: {
        NARU_GROUP_INITIAL_REBALANCE_DELAY_MS: '0',
        NARU_GROUP_MIN_SESSION_TIMEOUT_MS: '1000',
      },
      timeoutMs: 600_000,
    },
  )
  await launcher.until('cluster-ready')
  const ready = JSON.parse(launcher.output.stdout.trim().split('\n').at(-1)!)
  bootstrap = ready.bootstrap
  registry = ready.services[0]
  expect(registry.url).toBe(`http://127.0.0.1:${service.basePort}`)
})

afterAll(async () => {
  launcher.child.kill('SIGTERM')
  await launcher.exited
  rmSync(directory, { recursive: true, force: true })
})

it.skipIf(!isInstalled('curl'))("the guide's examples print the documented output", async () => {
  const addresses = { 'localhost:8081': registry.url }
  await runCurlExamples(guide, addresses)
  await runCurlExamples(reference, addresses)
})

it.each([
  [reference, schemaRegistry.keys],
  ['docs/reference/services/common.md', commonKeys],
])('%s lists every config key', (page, keys) => {
  const text = readFileSync(join(root, page), 'utf8')
  expect(Object.keys(keys).filter((key) => !text.includes(`| \`${key}\` |`))).toEqual([])
})

it('startup fails with a reason for an unknown key or a port in use', async () => {
  const start = (...args: string[]) => naru(['registry', 'start', '-b', bootstrap, ...args])
  expect(await start('--set', 'kafkastore.topik=a')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('Did you mean kafkastore.topic?'),
  })
  expect(await start('--port', new URL(registry.url).port)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('NARU-NET-001'),
  })
})

it('fuzzing reaches every operation and causes no server error', { timeout: 300_000 }, async () => {
  const record = (name: string, type: unknown) =>
    JSON.stringify({ type: 'record', name, fields: [{ name: 'f', type }] })
  const schemas = {
    a: { schema: record('A', ['null', 'A', { type: 'enum', name: 'E', symbols: ['X'] }]) },
    b: { schema: record('B', 'A'), references: [{ name: 'A', subject: 'a', version: -1 }] },
    c: {
      schemaType: 'JSON',
      schema: '{"type":"object","properties":{"f":{"$ref":"#"},"g":{"enum":[1]}}}',
    },
    d: { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message D { map<string, D> f = 1; }' },
  }
  const metadata = { tags: { f: ['PII'] }, properties: { a: 'a' }, sensitive: ['a'] }
  const ruleSet = { domainRules: [{ name: 'r', type: 'CEL', tags: ['PII'], params: { a: 'b' } }] }
  const bodies = [
    ...Object.values(schemas),
    { schema: '"int"', id: 900, version: 2 },
    { ...schemas.c, metadata, ruleSet },
  ]
  const { guid } = await callJson(registry, 'POST /subjects/:.x:e/versions', { schema: '"int"' })
  const report = await fuzzOpenApi({
    url: registry.url,
    seed,
    requests: isExtended ? 15_000 : 1500,
    weight: (operation) => (/^POST .*subject/.test(operation) ? 4 : 1),
    values: {
      version: [1, 2, -1, 'latest'],
      subject: Object.keys(schemas),
      guid: [guid],
      alias: [null],
      defaultMetadata: [metadata],
      overrideMetadata: [null],
      defaultRuleSet: [null],
      overrideRuleSet: [ruleSet],
      schema: bodies.map(({ schema }) => schema),
      'POST /subjects/{subject}': bodies,
      'POST /subjects/{subject}/versions': bodies,
      'POST /compatibility/subjects/{subject}/versions': bodies,
      'POST /compatibility/subjects/{subject}/versions/{version}': bodies,
    },
    async restore() {
      await callJson(registry, 'DELETE /mode?recursive=true')
      await callJson(registry, 'PUT /mode/a', { mode: 'READWRITE' })
      for (const [subject, body] of Object.entries(schemas)) {
        await callJson(registry, `PUT /config/${subject}`, { alias: null })
        await callJson(registry, `POST /subjects/${subject}/versions`, { ...body, metadata })
      }
    },
  })
  expect(report).toEqual({ failures: [], unreached: [] })
})

it('a killed registry is restarted, and its first response has all schemas', async () => {
  const list = () => callJson(registry, 'GET /schemas?deleted=true')
  const before = await list()
  process.kill(registry.pid, 'SIGKILL')
  await launcher.until('service-exited')
  expect(await eventually('a response', () => list().catch(() => undefined))).toEqual(before)
})

it('the registry stops with the cluster', async () => {
  launcher.child.kill('SIGINT')
  expect(await launcher.exited).toMatchObject({ code: 0, stderr: '' })
  await expect(fetch(registry.url)).rejects.toThrow()
})
